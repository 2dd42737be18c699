// Shows the progress of publishing, which can take minutes. Without this script, the browser waits for the result.

import { say } from "./words";

interface Update {
  step?: string;
  error?: string;
  location?: string;
}

export function startPublish(form: HTMLFormElement): void {
  const revision = document.querySelector<HTMLFormElement>("form[data-revision]");
  const button = form.querySelector("button");
  const alert = form.querySelector<HTMLElement>("[data-error]");
  const progress = form.querySelector<HTMLElement>("[data-progress]");
  const step = progress?.querySelector("span");
  if (!button || !alert || !progress || !step) return;

  const run = async () => {
    button.disabled = alert.hidden = true;
    progress.hidden = false;
    step.textContent = say("Publishing…");
    const result = await publish(form, (text) => { step.textContent = text; }).catch((): Update => ({}));
    if (result.location) {
      location.assign(result.location);
      return;
    }
    alert.textContent = result.error ??
      say("The connection was lost. Publishing may still finish, so check the list of versions before you try again.");
    button.disabled = alert.hidden = false;
    progress.hidden = true;
    button.focus();
  };
  form.addEventListener("submit", (e) => {
    e.preventDefault();
    if (!button.disabled) void run();
  });
  // Otherwise the form could publish another revision than the one that appears selected.
  revision?.addEventListener("change", () => { button.disabled = true; revision.requestSubmit(); });
}

async function publish(form: HTMLFormElement, show: (step: string) => void): Promise<Update> {
  const body = new URLSearchParams();
  for (const [name, value] of new FormData(form)) if (typeof value === "string") body.append(name, value);
  const response = await fetch(form.action, { method: "POST", headers: { Accept: "application/json" }, body });
  if (!response.ok || !response.body) return { error: ((await response.json()) as { message?: string }).message };
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const events = (rest + part.value).split("\n\n");
    rest = events.pop() ?? "";
    for (const event of events) {
      const update = JSON.parse(event.slice("data: ".length)) as Update;
      if (!update.step) return update;
      show(update.step);
    }
  }
  return {};
}
