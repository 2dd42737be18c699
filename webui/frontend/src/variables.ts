// The environment of a container as rows, each with a lock for a secret value. The fields that the form has without
// scripts, one for JSON and one for the names of secrets, stay what is sent.

import { onPaste, parseVariables } from "./paste";
import { say } from "./words";

const masked = "<masked>";

interface Variable {
  name: string;
  /** The value as JSON has it, as it was written: a number may have more digits than those of scripts. */
  json: string;
}

/** variablesIn reads a JSON object; null where the text is none. */
function variablesIn(text: string): Variable[] | null {
  if (!text.trim()) return [];
  try {
    const all = JSON.parse(text);
    if (typeof all !== "object" || all === null || Array.isArray(all)) return null;
  } catch {
    return null;
  }
  const list: Variable[] = [];
  const body = text.trim().slice(1, -1);
  let depth = 0, quoted = false, begin = 0, colon = -1;
  for (let i = 0; i <= body.length; i++) {
    const c = body[i];
    if (quoted) {
      if (c === "\\") i++;
      else if (c === '"') quoted = false;
    } else if (c === '"') quoted = true;
    else if (c === "{" || c === "[") depth++;
    else if (c === "}" || c === "]") depth--;
    else if (c === ":" && depth === 0 && colon < 0) colon = i;
    else if ((c === "," || c === undefined) && depth === 0) {
      if (colon >= 0) list.push({ name: JSON.parse(body.slice(begin, colon)), json: body.slice(colon + 1, i).trim() });
      begin = i + 1;
      colon = -1;
    }
  }
  return list;
}

/** shown is a value as people edit it: texts without quotes, all else as JSON. */
function shown(json: string): string {
  return json.startsWith('"') ? JSON.parse(json) : json;
}

/** entered is what somebody has typed, as JSON: a value that was no text stays one as long as it can be read. */
function entered(text: string, before: string): string {
  if (before && !before.startsWith('"')) {
    try {
      if (typeof JSON.parse(text) !== "string") return text.trim();
    } catch {
      // a text from now on
    }
  }
  return JSON.stringify(text);
}

export function startVariables(form: HTMLFormElement): void {
  const json = form.querySelector<HTMLTextAreaElement>("[name=environment]");
  const secrets = form.querySelector<HTMLInputElement>("[name=environment_secret_keys]");
  const secretsField = secrets?.closest<HTMLElement>(".mb-3");
  if (json && secrets && secretsField) new Editor(json, secrets, secretsField).start();
}

class Editor {
  private readonly rows = document.createElement("div");
  private readonly add = button(say("Add variable"));
  private readonly toggle = button(say("Edit as JSON"));
  private readonly problem = document.createElement("div");

  constructor(private readonly json: HTMLTextAreaElement, private readonly secrets: HTMLInputElement,
    private readonly secretsField: HTMLElement) {}

  start(): void {
    const tools = document.createElement("div");
    tools.className = "d-flex flex-wrap gap-2 mb-2";
    tools.append(this.add, this.toggle);
    this.rows.className = "variables";
    this.rows.tabIndex = -1;
    this.rows.setAttribute("role", "group");
    this.rows.setAttribute("aria-label", say("Environment variables"));
    this.problem.className = "text-danger-emphasis small";
    this.problem.setAttribute("role", "alert");
    this.json.before(this.rows, tools, this.problem);
    this.add.addEventListener("click", () => {
      this.row({ name: "", json: '""' }, false).querySelector("input")?.focus();
    });
    this.toggle.addEventListener("click", async () => {
      if (!variablesIn(this.json.value)) this.json.value = await this.parse(this.json.value) ?? this.json.value;
      this.show(this.json.hidden);
      if (!this.json.hidden) this.json.focus(); // also where it can't be read, to be mended
    });
    this.rows.addEventListener("input", () => this.store());
    this.show(false);
  }

  /** show has the environment as JSON, or as rows if it can be read. */
  private show(asJSON: boolean): void {
    const variables = asJSON ? null : variablesIn(this.json.value);
    const rows = variables !== null;
    this.json.hidden = this.rows.hidden = this.add.hidden = false;
    if (rows) {
      const secret = this.secrets.value.split(",").map((name) => name.trim());
      this.rows.replaceChildren();
      for (const one of variables) this.row(one, secret.includes(one.name));
      this.json.hidden = true;
    } else {
      this.rows.hidden = this.add.hidden = true;
    }
    for (const part of this.secretsField.querySelectorAll<HTMLElement>("label, input, .form-text")) part.hidden = rows;
    this.rows.classList.toggle("is-invalid", rows && this.json.matches(".is-invalid")); // gets the focus
    this.toggle.textContent = say(rows ? "Edit as JSON" : "Edit as rows");
  }

  /** parse converts text to JSON, or shows why it cannot. */
  private async parse(text: string): Promise<string | undefined> {
    const { json, problem } = await parseVariables(this.json.form!, text);
    this.problem.textContent = problem ?? "";
    return json;
  }

  /** paste adds a row for each variable in text. An existing variable gets the new value, and stays secret if it is. */
  private async paste(text: string, at: HTMLElement): Promise<void> {
    const nameOf = (row: Element) => row.querySelector("input")?.value.trim();
    const isSecret = (row: Element) => row.querySelector("[aria-pressed=true]") !== null;
    const variables = variablesIn(await this.parse(text) ?? "") ?? [];
    for (const one of variables) {
      const existing = [...this.rows.children].find((row) => nameOf(row) === one.name);
      const row = this.row(one, isSecret(at) || isSecret(existing ?? at));
      existing?.replaceWith(row);
      row.querySelector("input")?.focus();
    }
    if (variables.length && !nameOf(at) && at.dataset.json === '""') at.remove();
    this.store();
  }

  private row(one: Variable, secret: boolean): HTMLElement {
    const row = document.createElement("div");
    row.dataset.json = one.json;
    const name = input(say("Name"), one.name);
    const value = input(say("Value"), shown(one.json), /[\r\n]/.test(shown(one.json)));
    const kept = value.value === masked ? one.json : ""; // a secret that stays as it is
    onPaste(name, (text) => /[=\r\n{]/.test(text.trim()), (text) => void this.paste(text, row));
    // A single-line field would drop the line breaks.
    onPaste(value, (text) => value instanceof HTMLInputElement && /[\r\n]/.test(text.trim()), (text) => {
      const whole = value.value.slice(0, value.selectionStart ?? 0) + text.replace(/\r\n?/g, "\n") +
        value.value.slice(value.selectionEnd ?? 0);
      const wider = this.row({ name: name.value, json: entered(whole, row.dataset.json ?? "") },
        lock.getAttribute("aria-pressed") === "true");
      row.replaceWith(wider);
      wider.querySelector("textarea")?.focus();
      this.store();
    });
    const lock = button(say("Secret"));
    const remove = button(say("Remove"));
    const look = () => {
      const locked = lock.getAttribute("aria-pressed") === "true";
      if (value instanceof HTMLInputElement) value.type = locked ? "password" : "text";
      else value.classList.toggle("masked", locked);
      value.autocomplete = locked ? "new-password" : "off";
      if (row.dataset.json === kept) value.value = "";
      if (kept) value.placeholder = say(locked ? "Unchanged" : "Enter the value again");
    };
    lock.setAttribute("aria-pressed", String(secret));
    lock.addEventListener("click", () => {
      lock.setAttribute("aria-pressed", String(lock.getAttribute("aria-pressed") !== "true"));
      look();
      this.store();
    });
    value.addEventListener("input", () => {
      row.dataset.json = !value.value && kept ? kept : entered(value.value, row.dataset.json ?? "");
    });
    remove.addEventListener("click", () => {
      row.remove();
      this.store();
      this.add.focus();
    });
    row.append(name, value, lock, remove);
    this.rows.append(row);
    look();
    return row;
  }

  /** store writes the rows into the fields that are sent. */
  private store(): void {
    const members: string[] = [], secret: string[] = [];
    for (const row of this.rows.querySelectorAll<HTMLElement>(":scope > div")) {
      const name = row.querySelector("input")?.value.trim() ?? "";
      if (!name) continue;
      members.push(`  ${JSON.stringify(name)}: ${row.dataset.json}`);
      if (row.querySelector("[aria-pressed=true]")) secret.push(name);
    }
    this.json.value = members.length ? `{\n${members.join(",\n")}\n}` : "";
    this.secrets.value = secret.join(",");
    this.json.dispatchEvent(new Event("input", { bubbles: true }));
  }
}

function button(text: string): HTMLButtonElement {
  const made = document.createElement("button");
  made.type = "button";
  made.className = "btn btn-sm btn-outline-secondary";
  made.textContent = text;
  return made;
}

function input(label: string, value: string, multiline = false): HTMLInputElement | HTMLTextAreaElement {
  const made = document.createElement(multiline ? "textarea" : "input");
  if (made instanceof HTMLTextAreaElement) made.rows = 4;
  made.className = "form-control form-control-sm";
  made.setAttribute("aria-label", label);
  made.placeholder = label;
  made.spellcheck = false;
  made.autocapitalize = "none";
  made.setAttribute("autocorrect", "off");
  made.autocomplete = "off";
  made.value = value;
  return made;
}
