// One dialog asks before an action that hurts others or can't be undone. The form has the question in its field "ask",
// or its button has that name; without this script the server asks, on a page.

import { localTimes } from "./time";
import { say } from "./words";

export function startAsking(): void {
  document.addEventListener("submit", (e) => {
    const form = e.target as HTMLFormElement;
    const button = e.submitter as HTMLButtonElement | null;
    const fields = new FormData(form, button);
    const question = fields.get("ask");
    if (!question) return;
    e.preventDefault();
    fields.delete("ask");
    // What is sent is a copy: a list may have made its rows anew before the answer.
    const address = button?.getAttribute("formaction") ?? form.getAttribute("action") ?? "";
    ask(String(question), button, () => send(address, fields));
  }, true);
}

function ask(question: string, button: HTMLButtonElement | null, go: () => void): void {
  const dialog = document.createElement("dialog");
  dialog.className = "ask";
  dialog.setAttribute("role", "alertdialog");
  dialog.setAttribute("aria-labelledby", "question");
  const text = document.createElement("p");
  text.id = "question";
  text.textContent = localTimes(question);
  const answers = document.createElement("div");
  const add = (label: string, look: string, then?: () => void) => {
    const answer = document.createElement("button");
    answer.type = "button";
    answer.className = `btn ${look}`;
    answer.textContent = label;
    answer.addEventListener("click", () => {
      dialog.close();
      then?.();
    });
    answers.append(answer);
  };
  add(say("Cancel"), "btn-outline-secondary"); // first, so that it has the focus
  add(button?.innerText.trim() || say("Continue"), "btn-danger", go);
  dialog.append(text, answers);
  dialog.addEventListener("close", () => {
    dialog.remove();
    const menu = button?.closest("details")?.querySelector("summary");
    (button?.checkVisibility() ? button : menu)?.focus();
  });
  document.body.append(dialog);
  dialog.showModal();
}

function send(address: string, fields: FormData): void {
  const form = document.createElement("form");
  form.method = "post";
  form.action = address;
  form.hidden = true;
  for (const [name, value] of fields) {
    const field = document.createElement("input");
    field.type = "hidden";
    field.name = name;
    field.value = String(value);
    form.append(field);
  }
  document.body.append(form);
  form.requestSubmit();
}
