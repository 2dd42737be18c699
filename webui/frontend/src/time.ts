// Times in the visitor's zone, those of the last day as "5 minutes ago".

import { changed } from "./list";
import { language, say } from "./words";

const units: [Intl.RelativeTimeFormatUnit, number][] = [["hour", 3600], ["minute", 60]];
const near = new Intl.RelativeTimeFormat(language, { numeric: "auto" });

// 23.12.2026 in German, 2026-12-23 in English: nobody takes that for another day.
const written = language === "de" ? "de" : "sv";
const dateStyle = language === "de" ? "medium" : "short";

export function startTimes(): void {
  const all = () => { for (const el of document.querySelectorAll("time")) show(el); };
  const messages = () => localizeMessages(document.body);
  document.addEventListener(changed, all);
  document.addEventListener(changed, messages);
  setInterval(all, 30_000);
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  for (const zone of document.querySelectorAll<HTMLInputElement>("input[name=zone]")) { // of the days that a form asks for
    zone.value = timeZone;
  }
  for (const label of document.querySelectorAll("[data-zone]")) label.textContent = timeZone;
  for (const field of document.querySelectorAll<HTMLInputElement>("input[data-instant]")) {
    if (field.dataset.instant) field.value = clockTime(new Date(field.dataset.instant)).replace(" ", "T");
  }
  all();
  messages();
}

/** clockTime is "2026-12-23 14:20:05" in the user's zone. It is fast enough for thousands of log lines. */
export function clockTime(at: Date): string {
  return new Date(at.getTime() - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace("T", " ");
}

// Messages are plain text and are also sent by email, so their times are in UTC; see msg.Moment.
const inMessage = /\b(?:(\d{4}-\d\d-\d\d)|(\d\d)\.(\d\d)\.(\d{4})) (\d\d:\d\d) UTC\b/g;

/** localTimes rewrites the times in a message in the user's zone. */
export function localTimes(text: string): string {
  return text.replace(inMessage, (utc, iso, day, month, year, time) => {
    const at = new Date(`${iso ?? `${year}-${month}-${day}`}T${time}Z`);
    return isNaN(at.getTime()) ? utc : at.toLocaleString(written, { dateStyle, timeStyle: "short" });
  });
}

/** localizeMessages applies localTimes to a part of the page, except to what users and apps have written. */
export function localizeMessages(root: Node): void {
  const skipped = "pre, code, textarea, h1, .readme, .announcement, .clamp, .breadcrumb, .details, .app-card, .title";
  const texts = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  for (let node = texts.nextNode(); node; node = texts.nextNode()) {
    if (node.nodeValue?.includes(" UTC") && !node.parentElement?.closest(skipped)) {
      node.nodeValue = localTimes(node.nodeValue);
    }
  }
}

/** putTime has a part of the page show a time, or nothing for "". */
export function putTime(into: Element, iso: string): void {
  into.replaceChildren();
  if (!iso) return;
  const el = document.createElement("time");
  el.dateTime = iso;
  into.append(el);
  show(el);
}

function show(el: HTMLTimeElement): void {
  const at = new Date(el.dateTime);
  el.title = at.toLocaleString(written, { dateStyle, timeStyle: "long" });
  // Where the server has written seconds, the order of things matters more than how long ago they were.
  el.dataset.exact ??= String((el.textContent ?? "").length > 16);
  const exact = el.dataset.exact === "true";
  const since = el.closest("[data-since]") !== null; // 14:20, not "5 minutes ago"
  if (since && at.toDateString() === new Date().toDateString()) {
    el.textContent = at.toLocaleTimeString(written, { timeStyle: "short" });
    return;
  }
  el.textContent = (!exact && !since && ago(at)) ||
    at.toLocaleString(written, { dateStyle, timeStyle: exact ? "medium" : "short" });
}

function ago(at: Date): string {
  const seconds = (at.getTime() - Date.now()) / 1000;
  if (Math.abs(seconds) < 60) return say(seconds > 0 ? "in a moment" : "just now");
  if (Math.abs(seconds) >= 86_400) return "";
  const [unit, size] = units.find(([, size]) => Math.abs(seconds) >= size) ?? units[1];
  return near.format(Math.trunc(seconds / size), unit);
}
