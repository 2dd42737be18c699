// The egress policy form, and the blocked destinations at a container's log.

import { changed, replacePart } from "./list";

/** startEgress selects the allow list when the user types into it. */
export function startEgress(form: HTMLFormElement): void {
  const list = form.querySelector("textarea");
  const mode = form.querySelector<HTMLInputElement>("[name=mode][value=allow]");
  list?.addEventListener("input", () => {
    if (mode && list.value.trim()) mode.checked = true;
  });
}

/** showBlocked replaces the list, and keeps the focus on the button for the same rule. */
export function showBlocked(part: HTMLElement, html: string): void {
  replacePart(part, html);
  document.dispatchEvent(new Event(changed));
}
