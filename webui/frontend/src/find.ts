// A box to find rows in lists that come whole. The server itself searches the others.

import { changed } from "./list";
import { say } from "./words";

/** least is from how many rows on a list has a box to find some, and can be sorted. */
export const least = 8;

/** list is a table, or an element whose children are found. */
export function startFind(list: HTMLElement): void {
  const rows = () => [...(list instanceof HTMLTableElement ? list.tBodies[0].rows : list.children)] as HTMLElement[];
  if (rows().length < least) return;
  const box = document.createElement("input");
  box.type = "search";
  box.className = "form-control mb-3";
  box.placeholder = say("Filter");
  box.setAttribute("aria-label", say("Filter this list"));
  const show = () => {
    const words = box.value.toLowerCase().split(/\s+/);
    list.classList.toggle("finding", box.value.trim() !== ""); // also in what is folded up
    for (const row of rows()) {
      const text = row.textContent?.toLowerCase() ?? "";
      row.hidden = !words.every((word) => text.includes(word));
    }
  };
  box.addEventListener("input", show);
  document.addEventListener(changed, show);
  list.before(box);
}
