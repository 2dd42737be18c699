// Lists and counts that follow what happens. The server sends the rows that have changed, as it would have put them into the page.

import { sayEnded } from "./notice";
import { Stream } from "./stream";

interface Change {
  order: string[];
  rows: Record<string, string>;
  parts: Record<string, string>;
}

/** changed is told of on the document after rows were changed. */
export const changed = "rowschanged";

export function startList(root: HTMLElement): void {
  new Stream(root.dataset.follow ?? "", "seen", root.dataset.seen ?? "", { change: show }, sayEnded).openWhileVisible();
}

function show(change: Change): void {
  for (const [name, html] of Object.entries(change.parts)) {
    const part = document.querySelector(`[data-part="${name}"]`);
    if (part && name === "operations") showOperations(part, html);
    else if (part && part.innerHTML !== html) replacePart(part, html);
  }
  const list = document.querySelector("[data-rows]");
  if (!list || !change.order.length) { // a page with nothing to show is another one
    if (list || change.order.length) location.reload();
    else document.dispatchEvent(new Event(changed));
    return;
  }
  showRows(list, change.order, change.rows);
}

/** showOperations updates a part's operations in place, and reports whether one has disappeared. */
export function showOperations(part: Element, html: string): boolean {
  const made = [...parse(`<div>${html}</div>`).querySelectorAll<HTMLElement>("[data-row]")];
  const rows = Object.fromEntries(made.map((row) => [row.dataset.row ?? "", row.outerHTML]));
  return showRows(part, Object.keys(rows), rows);
}

/** showRows updates and orders the rows of a list, and reports whether it has removed one. */
function showRows(list: Element, order: string[], changes: Record<string, string>): boolean {
  const focused = document.activeElement as HTMLElement | null;
  const rows = new Map([...list.querySelectorAll<HTMLElement>("[data-row]")].map((row) => [row.dataset.row ?? "", row]));
  let before: Element | null = null;
  for (const key of order) {
    const html = changes[key];
    let row = rows.get(key);
    rows.delete(key);
    if (html) row = update(row, parse(html));
    if (!row) continue;
    const next: Element | null = before ? before.nextElementSibling : list.firstElementChild;
    if (next !== row) list.insertBefore(row, next);
    before = row;
  }
  for (const gone of rows.values()) gone.remove();
  if (focused !== document.activeElement && focused?.isConnected) focused.focus();
  document.dispatchEvent(new Event(changed));
  return rows.size > 0;
}

/** replacePart replaces the content of a part, and keeps the focus on the button for the same action. */
export function replacePart(part: Element, html: string): void {
  const action = part.querySelector(":focus")?.getAttribute("formaction");
  part.innerHTML = html;
  for (const button of part.querySelectorAll("button")) {
    if (action && button.getAttribute("formaction") === action) button.focus({ preventScroll: true });
  }
}

function parse(html: string): HTMLElement {
  const template = document.createElement("template");
  template.innerHTML = html;
  return template.content.firstElementChild as HTMLElement;
}

/** update takes over the cells that differ, so that a reader hears only these, and menus stay open. */
function update(row: HTMLElement | undefined, made: HTMLElement): HTMLElement {
  if (!row || row.children.length !== made.children.length) {
    row?.replaceWith(made);
    return made;
  }
  [...made.children].forEach((cell, i) => {
    const old = row.children[i];
    if (old.innerHTML === cell.innerHTML) return;
    const open = old.querySelector("details[open]");
    const focused = old.contains(document.activeElement) && document.activeElement?.localName;
    old.replaceChildren(...cell.childNodes);
    if (open) old.querySelector("details")?.setAttribute("open", "");
    if (focused) old.querySelector<HTMLElement>(focused)?.focus();
  });
  return row;
}
