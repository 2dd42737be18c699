// Bundles the front end into webui/assets/dist: files with a hash of their content in the name, each also
// compressed, and manifest.json, from which the Go side knows the names.
import { build } from "esbuild";
import { createHash } from "node:crypto";
import { mkdir, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { PurgeCSS } from "purgecss";

const here = dirname(fileURLToPath(import.meta.url));
const dist = join(here, "..", "assets", "dist");

// The icons that the templates use, from bootstrap-icons.
const icons = [...new Set((await readFile(join(here, "icons.txt"), "utf8")).split(/\s+/).filter(Boolean))];

// What pages may have although no template shows it: the elements of Markdown, and what theme.ts sets.
const unseen = `data-bs-theme a abbr b blockquote br button caption code dd del details dl dt em fieldset figcaption
  figure h1 h2 h3 h4 h5 h6 hr img input kbd label legend li mark ol optgroup p pre s select small strong sub summary sup
  table tbody td textarea tfoot th thead tr u ul`;

// Of Bootstrap's rules, three quarters are for what no page has. Browsers would compare them with each element.
const bootstrap = {
  name: "bootstrap",
  setup({ onLoad }) {
    onLoad({ filter: /bootstrap\.css$/ }, async ({ path }) => {
      const [{ css }] = await new PurgeCSS().purge({
        css: [path],
        content: [...["src/*.ts", "../templates/*.html", "../*.go"].map((files) => join(here, files)),
          { raw: unseen, extension: "html" }],
        safelist: [/^(btn|btn-outline|text-bg)-/], // whose ends are put in when a page is made
      });
      return { contents: css, loader: "css" };
    });
  },
};

await mkdir(dist, { recursive: true });
for (const old of await readdir(dist)) {
  if (old !== ".gitkeep") await rm(join(dist, old), { recursive: true });
}

const bundled = await build({
  entryPoints: ["app.ts", "shared.ts", "theme.ts", "bar.ts", "app.css", "bar.css"]
    .map((name) => join(here, "src", name)),
  bundle: true,
  minify: true,
  target: ["es2022"],
  entryNames: "[name]-[hash]",
  outdir: dist,
  plugins: [bootstrap],
  write: false,
  logLevel: "info",
});

const manifest = {};
const hashed = /-[^-]*(\.\w+)$/;
for (const file of bundled.outputFiles) {
  const name = basename(file.path);
  manifest[name.replace(hashed, "$1")] = name;
  await save(name, file.contents);
}

const symbols = await Promise.all(icons.map(async (name) => {
  const svg = await readFile(join(here, "node_modules/bootstrap-icons/icons", `${name}.svg`), "utf8");
  const body = svg.slice(svg.indexOf(">") + 1, svg.lastIndexOf("</svg>")).trim();
  return `<symbol id="${name}" viewBox="0 0 16 16" fill="currentColor">${body}</symbol>`;
}));
const sprite = `<svg xmlns="http://www.w3.org/2000/svg">${symbols.join("")}</svg>\n`;
const spriteName = `icons-${createHash("sha256").update(sprite).digest("hex").slice(0, 8).toUpperCase()}.svg`;
manifest["icons.svg"] = spriteName;
await save(spriteName, Buffer.from(sprite));

await writeFile(join(dist, "manifest.json"), JSON.stringify(manifest, null, 2) + "\n");

async function save(name, contents) {
  await writeFile(join(dist, name), contents);
  const packed = { br: brotliCompressSync(contents), gz: gzipSync(contents, { level: 9 }) };
  for (const [ending, shorter] of Object.entries(packed)) {
    if (shorter.length < contents.length) await writeFile(join(dist, `${name}.${ending}`), shorter);
  }
}
