// Opens the Share page in a dialog. The server renders the content and sends it only in response to a POST with the
// CSRF token, so the scripts of apps cannot read it. If the dialog cannot be loaded, the page itself opens.

import { startCopy } from "./copy";
import { changed } from "./list";
import { say } from "./words";

interface Reply {
  html?: string;
  message?: string;
}

let dialog: HTMLDialogElement | null = null;
let busy = false;

export function startShare(): void {
  document.addEventListener("click", (e) => {
    const link = (e.target as Element).closest<HTMLAnchorElement>("a[data-share]");
    if (!link || e.ctrlKey || e.metaKey || e.shiftKey || e.altKey) return;
    e.preventDefault();
    if (!busy) void open(link);
  });
  // On the document, because a confirmed form is submitted as a copy outside the dialog.
  document.addEventListener("submit", (e) => {
    const form = e.target as HTMLFormElement;
    if (!dialog || e.defaultPrevented || !form.getAttribute("action")?.startsWith("/containers/links/")) return;
    e.preventDefault();
    if (!busy) void submit(dialog, form);
  });
}

function token(): string {
  return document.querySelector<HTMLInputElement>("input[name=csrf_token]")?.value ?? "";
}

async function post(url: string, body: URLSearchParams): Promise<Reply & { status: number }> {
  busy = true;
  try {
    const response = await fetch(url, {
      method: "POST",
      headers: { Accept: "application/json", "X-CSRF-Token": token() },
      body,
      signal: AbortSignal.timeout(30_000),
    });
    return { ...((await response.json()) as Reply), status: response.status };
  } catch {
    return { status: 0 };
  } finally {
    busy = false;
  }
}

async function open(link: HTMLAnchorElement): Promise<void> {
  const { html } = await post(link.href, new URLSearchParams());
  if (!html) {
    location.assign(link.href);
    return;
  }
  const box = document.createElement("dialog");
  box.className = "modal-box share-box";
  box.setAttribute("aria-labelledby", "share-title");
  box.addEventListener("close", () => {
    box.remove();
    dialog = null;
    link.focus();
  });
  document.body.append(box);
  dialog = box;
  fill(box, html);
  box.showModal();
}

async function submit(box: HTMLDialogElement, form: HTMLFormElement): Promise<void> {
  const fields = new URLSearchParams();
  for (const [name, value] of new FormData(form)) if (typeof value === "string") fields.append(name, value);
  const { html, message, status } = await post(form.action, fields);
  if (status === 401 || status === 403) {
    form.submit(); // the server keeps the form while the user logs in again
    return;
  }
  if (!box.contains(form)) form.remove();
  if (!html) {
    showError(box, message ?? say("The server did not respond. Check your connection and try again."));
    return;
  }
  fill(box, html);
  const result = box.querySelector<HTMLElement>(".is-invalid, [data-focus]");
  (result ?? box.querySelector<HTMLElement>(".share-create summary"))?.focus();
}

function fill(box: HTMLDialogElement, html: string): void {
  const csrf = token();
  box.innerHTML = html;
  for (const field of box.querySelectorAll<HTMLInputElement>("input[name=csrf_token]")) field.value = csrf;
  for (const button of box.querySelectorAll<HTMLElement>("[data-copy]")) startCopy(button);
  box.querySelector("[data-close]")?.addEventListener("click", () => { box.close(); });
  const create = box.querySelector(".share-create");
  create?.addEventListener("toggle", () => { create.scrollIntoView({ block: "nearest" }); });
  document.dispatchEvent(new Event(changed)); // shows the times in the user's zone
}

function showError(box: HTMLDialogElement, message: string): void {
  box.querySelector("[data-error]")?.remove();
  const alert = document.createElement("div");
  alert.className = "alert alert-danger";
  alert.dataset.error = "";
  alert.setAttribute("role", "alert");
  alert.textContent = message;
  box.querySelector("#share-links")?.after(alert);
  alert.scrollIntoView({ block: "nearest" });
}
