// The summary beside the container form.

import { type Entries, linesOf } from "./entries";
import { applicable, reveal, valueOf } from "./specfields";

/** describe returns the lines of each row. Rows without any are hidden. */
function describe(form: HTMLFormElement): Record<string, string[]> {
  const value = (name: string) => valueOf(form, name);
  const labeled = (...names: string[]) => names.filter(value).map((name) =>
    `${form.querySelector(`label[for=f-${name}]`)?.textContent ?? ""}: ${value(name)}`);
  const mounts = (name: string) => linesOf(value(name)).map((line) => line.replace(":", " → "));
  const mode = form.querySelector<HTMLSelectElement>("#f-instances")?.selectedOptions[0]?.text ?? "";
  const image = value("repository"), tag = value("tag");
  const reference = !tag || /:[^/]+$/.test(image) ? image : `${image}${tag.startsWith("sha256:") ? "@" : ":"}${tag}`;
  const minutes = value("inactivity_minutes");
  return {
    image: [image ? reference : "–"],
    port: [value("container_port") || "–"],
    instances: [mode, ...labeled("replicas", "seats", "min_instances", "max_instances")],
    volumes: mounts("volumes"),
    data: mounts("data_mounts"),
    parameters: [linesOf(value("parameters")).map((line) => line.split("=")[0]).join(", ")],
    command: [`${value("entrypoint")} ${value("command")}`.trim()],
    limits: labeled("cpu_limit", "memory_limit", "gpus"),
    idle: [minutes ? duration(minutes, "minute") : duration(value("inactivity_threshold"), "day")],
  };
}

/** duration adds the unit to a plain number. The fields also accept texts such as 2h. */
function duration(text: string, unit: string): string {
  if (!/^\d+$/.test(text)) return text;
  return Number(text).toLocaleString(document.documentElement.lang, { style: "unit", unit, unitDisplay: "long" });
}

export function startSummary(form: HTMLFormElement, volumes: Entries): void {
  const summary = form.querySelector<HTMLElement>(".spec-summary");
  const warning = document.getElementById("no-volume");
  const add = warning?.querySelector("button");
  if (!summary || !warning || !add) return;
  const update = () => {
    for (const [name, lines] of Object.entries(describe(form))) {
      const row = summary.querySelector<HTMLElement>(`[data-summary=${name}]`);
      const text = lines.join("\n");
      row?.toggleAttribute("hidden", !text);
      row?.lastElementChild?.replaceChildren(text);
    }
    // An app with a read-only file system has no files to lose.
    warning.hidden = valueOf(form, "volumes") !== "" || valueOf(form, "read_only_root") !== "";
    add.hidden = !applicable(form).volumes;
  };
  add.addEventListener("click", () => {
    reveal(document.getElementById("f-volumes"));
    volumes.add();
  });
  form.addEventListener("input", update);
  addEventListener("pageshow", update);
  update();
  summary.hidden = false;
}
