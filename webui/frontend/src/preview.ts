// The readme as its readers will see it, while it is written. The server makes it, so that both are the same.

import { say } from "./words";

const pause = 300; // ms without a key until it is made anew

export function startPreview(button: HTMLButtonElement): void {
  const field = document.getElementById(button.dataset.preview ?? "") as HTMLTextAreaElement | null;
  const shown = button.nextElementSibling as HTMLElement;
  const token = field?.form?.querySelector<HTMLInputElement>("[name=csrf_token]")?.value;
  if (!field || !token) return;
  let timer = 0;
  let latest = 0;
  const make = async () => {
    const at = ++latest;
    const answer = await fetch("/project/preview", {
      method: "POST",
      headers: { Accept: "application/json" },
      body: new URLSearchParams({ csrf_token: token, readme: field.value }),
    }).then(async (got) => ({ ok: got.ok, ...await got.json() }))
      .catch(() => ({ ok: false, message: say("The server is not responding.") }));
    if (at !== latest) return; // a later one was faster
    if (answer.ok) shown.innerHTML = answer.html;
    else shown.textContent = answer.message;
  };
  button.hidden = false;
  button.addEventListener("click", () => {
    shown.hidden = !shown.hidden;
    button.setAttribute("aria-expanded", String(!shown.hidden));
    if (!shown.hidden) make();
  });
  field.addEventListener("input", () => {
    clearTimeout(timer);
    if (!shown.hidden) timer = setTimeout(make, pause);
  });
}
