// Messages above the content: what came of an action, and why a page is no longer kept up to date.

import { say } from "./words";

export function startNotices(): void {
  for (const notice of document.querySelectorAll<HTMLElement>("#notices > *")) addClose(notice);
}

function addClose(notice: HTMLElement): void {
  const close = document.createElement("button");
  close.type = "button";
  close.className = "btn-close";
  close.setAttribute("aria-label", say("Close"));
  close.addEventListener("click", () => notice.remove());
  notice.append(close);
}

const reasons: Record<number, string> = {
  401: say("Your session has expired."),
  429: say("You have too many Kiosc pages open, so this one does not update automatically."),
};

export function sayEnded(status: number): void {
  const notice = document.createElement("div");
  notice.className = "alert alert-warning";
  notice.setAttribute("role", "alert");
  const text = document.createElement("div");
  text.append(reasons[status] ?? say("You no longer have access to this page."), " ");
  const link = document.createElement("a");
  link.href = location.href;
  link.className = "alert-link";
  link.textContent = say(status === 401 ? "Log in again" : "Reload the page");
  text.append(link);
  notice.append(text);
  addClose(notice);
  document.getElementById("notices")?.append(notice);
  notice.scrollIntoView({ block: "nearest" });
}
