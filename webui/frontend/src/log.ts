// The box with a container's log. The server makes the lines, each an element.

import { setText } from "./state";
import { clockTime } from "./time";
import { say } from "./words";

/** hitsText says how many lines have what was searched for. The log may have more than are shown. */
function hitsText(lines: number, limit: number): string {
  if (lines >= limit) return say("%s or more lines found", lines);
  return lines === 1 ? say("1 line found") : say("%s lines found", lines);
}

/** localize rewrites the times of lines in the user's zone. Their links have the time in nanoseconds. */
function localize(lines: ParentNode): void {
  for (const link of lines.querySelectorAll(".log-about > a")) {
    const millis = /at=(\d+)\d{6}#/.exec(link.getAttribute("href") ?? "");
    if (millis) setText(link, clockTime(new Date(Number(millis[1]))));
  }
}

/** LogBox shows the last lines and stays at the end while its reader is there, or those around a time. */
export class LogBox {
  private readonly follow = document.getElementById("follow");
  private readonly hits = document.getElementById("hits");
  private readonly past: boolean;

  constructor(private readonly box: HTMLElement, private readonly limit: number, private readonly searched: boolean) {
    this.past = box.dataset.past !== undefined;
    localize(box);
    this.startView();
    this.count();
    if (this.past) {
      const line = document.getElementById("line")?.getBoundingClientRect();
      if (line) box.scrollTop += line.top - box.getBoundingClientRect().top - box.clientHeight / 2;
      return;
    }
    this.toEnd();
    box.addEventListener("scroll", () => this.mark(), { passive: true });
    this.follow?.addEventListener("click", () => this.toEnd());
  }

  /** startView has buttons say how lines look, which this browser remembers. */
  private startView(): void {
    const view = document.getElementById("log-view");
    if (!view) return;
    view.hidden = false;
    for (const button of view.querySelectorAll<HTMLElement>("[data-view]")) {
      const name = `log-no-${button.dataset.view}`;
      const show = (on: boolean) => {
        button.setAttribute("aria-pressed", String(on));
        const atEnd = this.atEnd();
        this.box.classList.toggle(name, !on);
        if (atEnd) this.toEnd();
      };
      show(!localStorage.getItem(name));
      button.addEventListener("click", () => {
        const on = button.getAttribute("aria-pressed") !== "true";
        if (on) localStorage.removeItem(name);
        else localStorage.setItem(name, "1");
        show(on);
      });
    }
  }

  append(lines: string[]): void {
    if (this.past) return; // they don't come right after those that are shown
    const stay = this.atEnd() && !this.selecting();
    const added = document.createElement("template");
    added.innerHTML = lines.slice(-this.limit).join("");
    localize(added.content);
    this.box.append(added.content);
    while (this.box.childElementCount > this.limit) this.box.firstElementChild?.remove();
    this.count();
    if (stay) this.toEnd();
    else this.mark();
  }

  private count(): void {
    if (this.searched) setText(this.hits, hitsText(this.box.childElementCount, this.limit));
  }

  /** selecting tells whether the reader marks lines, which would move away. */
  private selecting(): boolean {
    const selection = getSelection();
    return selection?.type === "Range" && this.box.contains(selection.anchorNode);
  }

  private atEnd(): boolean {
    return this.box.scrollHeight - this.box.scrollTop - this.box.clientHeight < 24;
  }

  private toEnd(): void {
    this.box.scrollTop = this.box.scrollHeight;
    this.mark();
  }

  private mark(): void {
    if (this.follow) this.follow.hidden = this.atEnd();
  }
}
