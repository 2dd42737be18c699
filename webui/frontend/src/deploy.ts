// Uploads a dropped or chosen folder or file, and opens the form that deploys it.

import { say } from "./words";

/** A file with its path in the folder. It is opened only if it is uploaded. */
interface Source {
  path: string;
  open(): Promise<File>;
}

const ignoreFile = ".kioscignore";

export function startDeploy(form: HTMLFormElement): void {
  const status = form.querySelector<HTMLElement>("[role=status]")!;
  const progress = form.querySelector("progress")!;
  const buttons = form.querySelectorAll<HTMLButtonElement>("[data-pick]");
  for (const part of form.querySelectorAll<HTMLElement>("[data-script]")) part.hidden = false;
  form.querySelector("[data-plain]")!.remove();

  const setBusy = (busy: boolean) => {
    progress.hidden = !busy;
    progress.removeAttribute("value");
    for (const button of buttons) button.disabled = busy;
  };
  const run = async (sources: () => Promise<Source[]>) => {
    if (!progress.hidden) return;
    setBusy(true);
    status.className = "";
    status.textContent = say("Uploading …");
    try {
      review(form, await upload(form, await sources(), (share) => (progress.value = share)));
      status.textContent = "";
    } catch (error) {
      status.className = "text-danger";
      status.textContent = error instanceof DOMException ? say("A file could not be read.") : (error as Error).message;
    }
    setBusy(false); // the browser's Back button returns to this state
  };

  for (const button of buttons) {
    const input = button.parentElement!.appendChild(document.createElement("input"));
    Object.assign(input, { type: "file", hidden: true, webkitdirectory: button.dataset.pick === "folder" });
    button.addEventListener("click", () => input.click());
    input.addEventListener("change", () => {
      const sources = [...(input.files ?? [])].map(sourceOf);
      input.value = "";
      if (sources.length) void run(async () => sources);
    });
  }
  // The whole page accepts the drop, because the browser would otherwise leave it to show the file.
  document.addEventListener("dragover", (e) => {
    if (!e.dataTransfer?.types.includes("Files")) return;
    e.preventDefault();
    form.classList.add("over");
  });
  document.addEventListener("dragleave", (e) => {
    if (!e.relatedTarget) form.classList.remove("over");
  });
  document.addEventListener("drop", (e) => {
    if (!e.dataTransfer?.types.includes("Files")) return;
    e.preventDefault();
    form.classList.remove("over");
    // The items are accessible only during the event.
    const entries = [...e.dataTransfer.items].flatMap((item) => item.webkitGetAsEntry() ?? []);
    const files = [...e.dataTransfer.files].map(sourceOf);
    void run(async () => (entries.length ? walk(form, entries) : files));
  });
}

function sourceOf(file: File): Source {
  return { path: file.webkitRelativePath || file.name, open: async () => file };
}

function tooLarge(form: HTMLFormElement, largest?: string): Error {
  const text = `${say("This is too large to deploy.")} ${form.querySelector("[data-limits]")!.textContent}`;
  return new Error(largest ? `${text} ${say("The largest file is %s.", largest)}` : text);
}

async function walk(form: HTMLFormElement, pending: FileSystemEntry[]): Promise<Source[]> {
  const sources: Source[] = [];
  for (let entry = pending.pop(); entry; entry = pending.pop()) {
    if (entry.isFile) {
      const file = entry as FileSystemFileEntry;
      sources.push({ path: file.fullPath.slice(1), open: () => new Promise((ok, fail) => file.file(ok, fail)) });
      continue;
    }
    const reader = (entry as FileSystemDirectoryEntry).createReader();
    const next = () => new Promise<FileSystemEntry[]>((ok, fail) => reader.readEntries(ok, fail));
    for (let batch = await next(); batch.length; batch = await next()) pending.push(...batch);
    if (sources.length + pending.length > Number(form.dataset.maxEntries)) throw tooLarge(form);
  }
  return sources;
}

async function upload(form: HTMLFormElement, sources: Source[], report: (share: number) => void) {
  const data = new FormData(form);
  if (sources.length > 1 || sources[0]?.path.includes("/")) {
    const { keep, skipped } = await select(form, sources);
    sources = keep.map((at) => sources[at]);
    data.append("skipped", skipped);
  }
  let size = 0;
  let largest = { path: "", size: 0 };
  for (const source of sources) {
    const file = await source.open().catch(() => Promise.reject(unreadable(source)));
    size += file.size;
    if (file.size > largest.size) largest = { path: source.path, size: file.size };
    data.append("file", file, source.path);
  }
  if (size > Number(form.dataset.max)) throw tooLarge(form, largest.path);
  try {
    return await send<Record<string, string>>(form.action, data, report);
  } catch (error) {
    // A browser reports a file that it cannot read as a network error.
    if (error instanceof Interrupted) for (const source of sources) await checkReadable(source);
    throw error;
  }
}

class Interrupted extends Error {}

function unreadable({ path }: Source): Error {
  return new Error(say("%s could not be read. If it is in a cloud folder, make it available offline.", path));
}

async function checkReadable(source: Source): Promise<void> {
  try {
    await (await source.open()).slice(0, 1).arrayBuffer();
  } catch {
    throw unreadable(source);
  }
}

/** select asks the manager which files the skip rules keep. Only their names and .kioscignore are sent. */
async function select(form: HTMLFormElement, sources: Source[]) {
  const data = new FormData(form);
  const rules = sources.filter((s) => s.path.split("/").at(-1) === ignoreFile);
  rules.sort((a, b) => a.path.split("/").length - b.path.split("/").length);
  if (rules.length) data.append("ignore", await rules[0].open(), ignoreFile);
  data.append("file", new Blob([JSON.stringify(sources.map((s) => s.path))]), "paths.json");
  return send<{ keep: number[]; skipped: string }>(form.dataset.select!, data);
}

function send<T>(url: string, data: FormData, report?: (share: number) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest(); // fetch reports no progress
    request.open("POST", url);
    request.setRequestHeader("Accept", "application/json");
    request.responseType = "json";
    request.upload.addEventListener("progress", (e) => {
      if (e.lengthComputable) report?.(e.loaded / e.total);
    });
    request.addEventListener("load", () => {
      if (request.status === 200 && request.response) resolve(request.response as T);
      else reject(new Error(request.response?.message ?? say("The upload failed (%s).", request.status)));
    });
    request.addEventListener("error", () => reject(new Interrupted(say("The upload was interrupted. Try again."))));
    request.send(data);
  });
}

function review(upload: HTMLFormElement, values: Record<string, string>): void {
  const form = document.body.appendChild(document.createElement("form"));
  form.method = "post";
  form.action = upload.dataset.deploy!;
  const token = upload.querySelector<HTMLInputElement>("[name=csrf_token]")!.value;
  for (const [name, value] of Object.entries({ ...values, csrf_token: token })) {
    form.append(Object.assign(document.createElement("input"), { type: "hidden", name, value }));
  }
  form.submit();
}
