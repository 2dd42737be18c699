// Pasted text that a single-line field cannot hold.

import { say } from "./words";

/** onPaste passes pasted or dropped text to take instead of the field, if wanted accepts it. */
export function onPaste(field: HTMLElement, wanted: (text: string) => boolean, take: (text: string) => void): void {
  const handle = (event: Event, text = "") => {
    if (text.length < 2 || !wanted(text)) return;
    event.preventDefault();
    take(text);
  };
  field.addEventListener("paste", (e) => handle(e, e.clipboardData?.getData("text/plain")));
  field.addEventListener("drop", (e) => handle(e, e.dataTransfer?.getData("text/plain")));
  // Phone keyboards insert the clipboard without a paste event.
  field.addEventListener("beforeinput", (e) => { if (e.cancelable) handle(e, e.data ?? ""); });
}

interface Parsed {
  json?: string;
  problem?: string;
}

const timeout = 10_000; // ms

/** parseVariables asks the server, so that rows follow the same rules as the submitted form. */
export async function parseVariables(form: HTMLFormElement, environment: string): Promise<Parsed> {
  try {
    const response = await fetch("/containers/variables", {
      method: "POST",
      headers: { Accept: "application/json" },
      body: new URLSearchParams({ environment, csrf_token: new FormData(form).get("csrf_token") as string }),
      signal: AbortSignal.timeout(timeout),
    });
    if (response.ok) return await response.json() as Parsed;
  } catch {
    // reported below
  }
  return { problem: say("The server could not read the variables. Try again.") };
}
