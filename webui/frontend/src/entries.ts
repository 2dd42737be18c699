// Row editors for volumes, data mounts and parameters. The form still submits the text area, with one line per row.

import { say } from "./words";

type Control = HTMLInputElement | HTMLSelectElement;

interface Column {
  label: string;
  example?: string;
  /** Pairs of value and label, for a select. */
  options?: [string, string][];
  /** The value of the row's select for which the column is shown. */
  only?: string;
}

interface Notation {
  add: string;
  help: string;
  columns: Column[];
  /** The cells of a new row. */
  initial: string[];
  /** parse returns null for a line that rows cannot represent. */
  parse(line: string): string[] | null;
  format(cells: string[]): string;
}

/** cut splits a text at the first separator. The second part is undefined if there is none. */
function cut(text: string, separator: string): [string, string | undefined] {
  const at = text.indexOf(separator);
  return at < 0 ? [text.trim(), undefined] : [text.slice(0, at).trim(), text.slice(at + 1).trim()];
}

export function linesOf(text: string): string[] {
  return text.split("\n").map((line) => line.trim()).filter(Boolean);
}

function volumes(): Notation {
  return {
    add: say("Add volume"),
    help: say("Persistent storage; with per-user instances, {user} in the name gives each user a personal volume."),
    columns: [{ label: say("Volume name"), example: "data" }, { label: say("Mount path"), example: "/data" }],
    initial: [],
    parse(line) {
      const [name, path] = cut(line, ":");
      return path === undefined ? null : [name, path];
    },
    format: ([name, path]) => name || path ? `${name}:${path}` : "",
  };
}

function dataMounts(names: string[]): Notation {
  return {
    add: say("Add data mount"),
    help: say("Shared directories that administrators provide."),
    columns: [
      { label: say("Data mount"), options: names.map((name) => [name, name]) },
      { label: say("Subfolder (optional)") },
      { label: say("Mount path"), example: "/data" },
    ],
    initial: [names[0] ?? ""],
    parse(line) {
      const [source, path] = cut(line, ":");
      const [name, folder = ""] = cut(source, "/");
      return path === undefined ? null : [name, folder, path];
    },
    format: ([name, folder, path]) => `${name}${folder && "/"}${folder}:${path}`,
  };
}

function parameters(): Notation {
  return {
    add: say("Add parameter"),
    help: say("Users enter these values before their instance starts; use {p.name} in the command or in variables."),
    columns: [
      { label: say("Name"), example: "dataset" },
      {
        label: say("Type"),
        options: [["text", say("Text")], ["choice", say("Choice")], ["number", say("Number")],
          ["file", say("Small file")]],
      },
      { label: say("Pattern (optional)"), example: "GSE[0-9]+", only: "text" },
      { label: say("Options"), example: "fast, exact", only: "choice" },
      { label: say("Minimum"), only: "number" },
      { label: say("Maximum"), only: "number" },
    ],
    initial: ["", "text"],
    parse(line) {
      const [name, definition = ""] = cut(line, "=");
      const [type, rest = ""] = cut(definition, " ");
      if (type === "text") return [name, type, rest];
      if (type === "choice" || type === "choices") return [name, "choice", "", rest];
      if (type === "number") return [name, type, "", "", ...cut(rest, " ").map((bound) => bound ?? "")];
      return type === "file" && !rest ? [name, type] : null;
    },
    format([name, type, pattern, options, min, max]) {
      const rest = { text: pattern, choice: options, number: `${min} ${max}` }[type]?.trim() ?? "";
      return name || rest ? `${name}=${type} ${rest}`.trim() : "";
    },
  };
}

export class Entries {
  private readonly rows = document.createElement("div");
  private readonly adder: HTMLButtonElement;
  private readonly toggle = button("");
  private readonly help: HTMLElement | null;
  private readonly textHelp: string;

  constructor(private readonly text: HTMLTextAreaElement, private readonly notation: Notation) {
    this.adder = button(notation.add);
    this.help = document.getElementById(`h-${text.name}`);
    this.textHelp = this.help?.textContent ?? "";
    const tools = document.createElement("div");
    tools.className = "d-flex flex-wrap gap-2 mb-2";
    tools.append(this.adder, this.toggle);
    this.rows.className = "entries";
    this.rows.tabIndex = -1;
    this.rows.setAttribute("role", "group");
    this.rows.setAttribute("aria-label", text.labels[0].textContent ?? "");
    this.rows.setAttribute("aria-describedby", text.getAttribute("aria-describedby") ?? "");
    text.before(this.rows, tools);
    this.adder.addEventListener("click", () => this.add());
    this.toggle.addEventListener("click", () => {
      this.show(text.hidden);
      if (!text.hidden) text.focus();
    });
    this.show(false);
    // After "Back", browsers restore the text area but not the rows.
    addEventListener("pageshow", () => {
      if (this.lines() !== linesOf(text.value).join("\n")) this.show(!text.hidden);
    });
  }

  /** add appends a row, or focuses the text area if that is shown. */
  add(): void {
    if (this.text.hidden) controls(this.row(this.notation.initial, ""))[0].focus();
    else this.text.focus();
  }

  private show(asText: boolean): void {
    const lines = linesOf(this.text.value);
    const parsed = lines.map((line) => this.notation.parse(line));
    const asRows = !asText && !parsed.includes(null);
    this.rows.replaceChildren();
    if (asRows) parsed.forEach((cells, i) => this.row(cells ?? [], lines[i]));
    this.text.hidden = asRows;
    this.rows.hidden = this.adder.hidden = !asRows;
    this.rows.classList.toggle("is-invalid", asRows && this.text.matches(".is-invalid")); // gets the focus
    this.toggle.textContent = asRows ? say("Edit as text") : say("Edit as rows");
    if (this.help) this.help.textContent = asRows ? this.notation.help : this.textHelp;
  }

  /** row keeps its line until it is edited, so that stored values are submitted unchanged. */
  private row(cells: string[], line: string): HTMLElement {
    const { columns } = this.notation;
    const row = document.createElement("div");
    row.dataset.line = line;
    const labels = columns.map((column, i) => cell(column, cells[i] ?? ""));
    const remove = button(say("Remove"));
    row.append(...labels, remove);
    const arrange = () => columns.forEach(({ only }, i) => {
      labels[i].hidden = only !== undefined && only !== row.querySelector("select")?.value;
    });
    row.addEventListener("input", () => {
      row.dataset.line = this.notation.format(controls(row).map((control) => control.value.trim()));
      arrange();
      this.store();
    });
    remove.addEventListener("click", () => {
      row.remove();
      this.store();
      this.adder.focus();
    });
    arrange();
    this.rows.append(row);
    return row;
  }

  private lines(): string {
    const rows = this.rows.querySelectorAll<HTMLElement>(":scope > div");
    return [...rows].map((row) => row.dataset.line).filter(Boolean).join("\n");
  }

  private store(): void {
    this.text.value = this.lines();
    this.text.dispatchEvent(new Event("input", { bubbles: true }));
  }
}

function controls(row: HTMLElement): Control[] {
  return [...row.querySelectorAll<Control>("input, select")];
}

function cell(column: Column, value: string): HTMLLabelElement {
  let control: Control;
  if (column.options) {
    control = document.createElement("select");
    control.className = "form-select form-select-sm";
    for (const [choice, text] of column.options) control.add(new Option(text, choice));
    // A stored data mount may no longer be offered.
    if (!column.options.some(([choice]) => choice === value)) control.add(new Option(value, value));
  } else {
    control = document.createElement("input");
    control.className = "form-control form-control-sm";
    control.placeholder = column.example ?? "";
    control.spellcheck = false;
    control.autocapitalize = "none";
    control.autocomplete = "off";
    control.setAttribute("autocorrect", "off");
  }
  control.value = value;
  const label = document.createElement("label");
  label.append(column.label, control);
  return label;
}

function button(text: string): HTMLButtonElement {
  const made = document.createElement("button");
  made.type = "button";
  made.className = "btn btn-sm btn-outline-secondary";
  made.textContent = text;
  return made;
}

/** startEntries adds the editors to a form, and returns that of the volumes. */
export function startEntries(form: HTMLFormElement): Entries {
  const edit = (name: string, notation: Notation) =>
    new Entries(form.elements.namedItem(name) as HTMLTextAreaElement, notation);
  const offered = [...form.querySelectorAll<HTMLElement>("[data-mount]")].map((item) => item.dataset.mount ?? "");
  edit("data_mounts", dataMounts(offered));
  edit("parameters", parameters());
  return edit("volumes", volumes());
}
