// Asks before a page is left on which something was typed and not sent.

const typed = new Set<HTMLFormElement>();

/** Prefill is the input event for a value that the page suggests. The user has nothing to lose by leaving it. */
export class Prefill extends Event {
  constructor() {
    super("input", { bubbles: true });
  }
}

export function guardTyping(form: HTMLFormElement): void {
  form.addEventListener("input", (e) => { if (!(e instanceof Prefill)) typed.add(form); });
}

addEventListener("submit", (e) => { if (!e.defaultPrevented) typed.clear(); });
addEventListener("beforeunload", (e) => { if (typed.size) e.preventDefault(); });
