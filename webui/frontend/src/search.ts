// The box that searches everything, over any page. Without this script its link leads to the page that does the same.

import { say } from "./words";

interface Hit {
  type: string;
  title: string;
  about: string;
  project: string;
  href: string;
  status?: string;
}

const pause = 100; // ms without a key before the server is asked

export function startSearch(link: HTMLAnchorElement): void {
  link.addEventListener("click", (e) => {
    if (e.ctrlKey || e.metaKey || e.shiftKey) return; // a new tab
    e.preventDefault();
    open(link.href);
  });
  document.addEventListener("keydown", (e) => {
    const plain = !e.ctrlKey && !e.metaKey && !e.altKey;
    const typing = (e.target as HTMLElement).matches?.("input, textarea, select");
    if (!((e.ctrlKey || e.metaKey) && e.key === "k" || e.key === "/" && plain && !typing)) return;
    e.preventDefault();
    if (!document.querySelector("dialog[open]")) open(link.href);
  });
}

function open(page: string): void {
  const dialog = document.createElement("dialog");
  dialog.className = "search";
  dialog.setAttribute("aria-label", say("Search"));
  dialog.innerHTML = `<input class="form-control" type="search" maxlength="200" role="combobox" aria-expanded="false"
    aria-controls="hits" aria-autocomplete="list" aria-label="${say("Search")}"
    placeholder="${say("Projects, apps, templates, files")}">
    <ul class="hits" id="hits" role="listbox" aria-label="${say("Results")}"></ul><p class="small" role="status"></p>`;
  const box = dialog.querySelector("input")!;
  const list = dialog.querySelector("ul")!;
  const status = dialog.querySelector("p")!;
  const options = () => [...list.children] as HTMLElement[];
  let chosen = -1;
  const choose = (i: number) => {
    chosen = i;
    options().forEach((option, at) => option.setAttribute("aria-selected", String(at === i)));
    options()[i]?.scrollIntoView({ block: "nearest" });
    if (i < 0) box.removeAttribute("aria-activedescendant");
    else box.setAttribute("aria-activedescendant", options()[i].id);
  };
  const show = (hits: Hit[], text: string) => {
    list.replaceChildren(...hits.map(optionOf));
    box.setAttribute("aria-expanded", String(hits.length > 0));
    status.textContent = text;
    choose(hits.length ? 0 : -1);
  };
  let waiting = 0;
  let asked = new AbortController();
  box.addEventListener("input", () => {
    clearTimeout(waiting);
    asked.abort();
    asked = new AbortController();
    const { signal } = asked;
    waiting = window.setTimeout(() => void ask(box.value, signal, show), pause);
  });
  box.addEventListener("keydown", (e) => {
    const count = options().length;
    if (e.key === "Enter") {
      const link = options()[chosen]?.querySelector("a");
      location.assign(link?.href ?? `${page}?q=${encodeURIComponent(box.value)}`);
    } else if (count && (e.key === "ArrowDown" || e.key === "ArrowUp")) {
      choose((chosen + (e.key === "ArrowDown" ? 1 : count - 1)) % count);
    } else {
      return;
    }
    e.preventDefault();
  });
  dialog.addEventListener("click", (e) => { if (e.target === dialog) dialog.close(); }); // beside the box
  dialog.addEventListener("close", () => {
    asked.abort();
    dialog.remove();
  });
  document.body.append(dialog);
  dialog.showModal();
}

async function ask(query: string, signal: AbortSignal, show: (hits: Hit[], text: string) => void): Promise<void> {
  if (!query.trim()) return show([], "");
  try {
    const answer = await fetch(`/search/ajax?q=${encodeURIComponent(query)}`, { signal });
    const got = await answer.json();
    if (!answer.ok) return show([], answer.status === 401 ? say("Your session has expired. Reload the page.") :
      got.error ?? "");
    show(got.hits, got.hits.length ? "" : say("No results match all search terms."));
  } catch {
    if (!signal.aborted) show([], say("The server is not responding."));
  }
}

function optionOf(hit: Hit, i: number): HTMLElement {
  const option = document.createElement("li");
  option.id = `hit-${i}`;
  option.setAttribute("role", "option");
  const link = document.createElement("a");
  link.href = hit.href;
  link.tabIndex = -1; // the arrow keys lead there
  const title = document.createElement("span");
  title.className = "fw-semibold";
  title.textContent = hit.title;
  const about = document.createElement("span");
  about.className = "small text-body-secondary";
  about.textContent = [hit.type, hit.status, hit.project && say("in %s", hit.project), hit.about]
    .filter(Boolean).join(" · ");
  link.append(title, about);
  option.append(link);
  return option;
}
