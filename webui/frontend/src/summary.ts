// The summary beside the container form.

import { type Entries, linesOf } from "./entries";
import { applicable, reveal, valueOf } from "./specfields";

const hour = 60, day = 24 * hour; // minutes

/** describe returns the lines of each row. Rows without any are hidden. */
function describe(form: HTMLFormElement): Record<string, string[]> {
  const value = (name: string) => valueOf(form, name);
  const labeled = (...names: string[]) => names.filter(value).map((name) =>
    `${form.querySelector(`label[for=f-${name}]`)?.textContent ?? ""}: ${value(name)}`);
  const mounts = (name: string) => linesOf(value(name)).map((line) => line.replace(":", " → "));
  const mode = form.querySelector<HTMLSelectElement>("#f-instances")?.selectedOptions[0]?.text ?? "";
  const image = value("repository"), tag = value("tag");
  const reference = !tag || /:[^/]+$/.test(image) ? image : `${image}${tag.startsWith("sha256:") ? "@" : ":"}${tag}`;
  const supplied = (...names: string[]) => names.every((name) => {
    const field = form.querySelector<HTMLInputElement>(`[data-supplied] #f-${name}`);
    return field !== null && field.value === field.defaultValue;
  });
  return {
    image: supplied("repository", "tag") ? [] : [image ? reference : "–"],
    port: supplied("container_port") ? [] : [value("container_port") || "–"],
    instances: [mode, ...labeled("replicas", "seats", "min_instances", "max_instances")],
    volumes: mounts("volumes"),
    data: mounts("data_mounts"),
    parameters: [linesOf(value("parameters")).map((line) => line.split("=")[0]).join(", ")],
    command: supplied("command", "entrypoint") ? [] : [`${value("entrypoint")} ${value("command")}`.trim()],
    limits: labeled("cpu_limit", "memory_limit", "gpus"),
    idle: [idleTimeout(form)],
  };
}

/** idleTimeout returns the shortest timeout that applies, like Service.IdleTimeout on the server. */
function idleTimeout(form: HTMLFormElement): string {
  const data = (selector: string) => form.querySelector<HTMLElement>(selector)?.dataset ?? {};
  const minutes = valueOf(form, "inactivity_minutes"), days = valueOf(form, "inactivity_threshold");
  const isText = (text: string) => !/^\d*$/.test(text); // the fields also accept texts such as 2h
  if (isText(minutes)) return minutes;
  const onDemand = valueOf(form, "instances") === "shared" ? 0 : Number(data("[data-summary=idle]").onDemand);
  const short = Number(minutes) || onDemand;
  if (isText(days) && !short) return days;
  const siteDays = Number(data("[data-setting=inactivity_threshold]").default);
  return duration(Math.min(short || Infinity, Math.min(Number(days) || siteDays, siteDays) * day));
}

/** duration uses the largest unit that divides the minutes. */
function duration(minutes: number): string {
  const [unit, size] = minutes % day === 0 ? ["day", day] : minutes % hour === 0 ? ["hour", hour] : ["minute", 1];
  return (minutes / size).toLocaleString(document.documentElement.lang, { style: "unit", unit, unitDisplay: "long" });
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
    warning.hidden = valueOf(form, "volumes") !== "" || valueOf(form, "read_only_root") !== "" ||
      valueOf(form, "repository") === "kiosc.invalid/static"; // the built-in file server saves nothing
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
