// The app page: state, buttons and log as they change.

import { showBlocked } from "./egress";
import { showOperations } from "./list";
import { LogBox } from "./log";
import { sayEnded } from "./notice";
import { apply, live, setText, showProgress, type LiveState } from "./state";
import { Stream } from "./stream";
import { localizeMessages, putTime } from "./time";

export function startDetail(root: HTMLElement): void {
  const { container = "", place = "", project = "", filter = "" } = root.dataset;
  const pre = document.getElementById("log");
  const box = pre && new LogBox(pre, Math.max(Number(pre.dataset.lines), 1), new URLSearchParams(filter).has("text"));

  let failure = live(root, "failure")?.innerHTML;
  let blocked: string | undefined;
  let operations: string | undefined;
  const show = (s: LiveState) => {
    apply(live(root, "header") ?? root, s);
    const why = live(root, "failure");
    if (why && failure !== s.failure) {
      why.innerHTML = failure = s.failure ?? "";
      localizeMessages(why);
    }
    const list = live(root, "blocked");
    if (list && blocked !== (s.blocked ?? "")) showBlocked(list, blocked = s.blocked ?? "");
    const active = live(root, "operations");
    if (active && operations !== (s.operations ?? "")) {
      const finished = showOperations(active, operations = s.operations ?? "");
      if (finished && !sent && root.querySelector("[data-reload]")) location.reload(); // the tab shows the outcome
    }
    document.title = document.title.replace(/^(.*)\([^()]*\) – /, `$1(${s.state_shown}) – `);
    for (const field of root.querySelectorAll<HTMLElement>("[data-field]")) {
      const value = s[field.dataset.field as keyof LiveState];
      if (field.dataset.field === "since") {
        putTime(field, String(value ?? ""));
        if (field.parentElement) field.parentElement.hidden = !value;
        continue;
      }
      setText(field.querySelector("a") ?? field, value === null || value === undefined ? "" : String(value));
    }
    const progress = live(root, "progress");
    if (progress) {
      progress.hidden = !s.ongoing;
      setText(live(progress, "step"), s.step);
      showProgress(progress.querySelector("progress"), s.percent);
    }
  };
  let sent = false; // a form, whose answer leads on and says what has become of it
  addEventListener("submit", (e) => { sent ||= !e.defaultPrevented; });
  new Stream(`/containers/ajax/events/${container}?${filter}`, "place", place, {
    state: show,
    log: (added: string[]) => box?.append(added),
    deleted: () => { if (!sent) location.assign(`/containers/${project}`); },
  }, sayEnded).openWhileVisible();
  rememberLines();
}

function rememberLines(): void {
  const form = document.getElementById("lines") as HTMLFormElement | null;
  const select = document.getElementById("log_lines") as HTMLSelectElement | null;
  form?.addEventListener("change", (e) => {
    if (e.target === select) document.cookie = `log_lines=${select?.value}; Path=/; Max-Age=31536000; SameSite=Lax`;
    if (e.target instanceof HTMLSelectElement) form.submit();
  });
}
