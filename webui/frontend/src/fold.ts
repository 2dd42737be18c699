// Categories in the list of projects that can be folded up, which this browser remembers.

import { changed } from "./list";

const key = "folded";

export function startFold(list: HTMLTableSectionElement): void {
  if (new URLSearchParams(location.search).get("find")) return; // a folded category would hide matches
  const folded = new Set<string>(JSON.parse(localStorage.getItem(key) ?? "[]"));
  const show = () => {
    let above = Infinity; // level of the folded category whose rows come now
    for (const row of list.rows) {
      const level = row.querySelectorAll(".indent").length;
      if (level <= above) above = Infinity;
      row.classList.toggle("folded", level > above);
      const button = row.querySelector<HTMLElement>(".fold");
      if (!button) continue;
      const up = folded.has(row.dataset.row ?? "");
      button.hidden = false;
      button.setAttribute("aria-expanded", String(!up));
      if (up && above === Infinity) above = level;
    }
  };
  list.addEventListener("click", (e) => {
    const row = (e.target as HTMLElement).closest(".fold")?.closest("tr");
    const id = row?.dataset.row;
    if (!id) return;
    if (!folded.delete(id)) folded.add(id);
    localStorage.setItem(key, JSON.stringify([...folded]));
    show();
  });
  document.addEventListener(changed, show);
  show();
}
