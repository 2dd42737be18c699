// The form for a container, beside what works without scripts: whether the image is there while its name is typed, the
// command as the list that Docker gets, and variables as rows.

import { startEntries } from "./entries";
import { startSettings } from "./specfields";
import { startSummary } from "./summary";
import { guardTyping, Prefill } from "./unsaved";
import { startVariables } from "./variables";
import { say } from "./words";

const pause = 600; // ms without a key until the server is asked
const tooMany = 429;

type Answer = Record<string, any>;

/** asker asks the server with fields of the form, and gives only the latest answer to show. */
function asker(form: HTMLFormElement, address: string, names: string[], show: (answer: Answer) => void): () => void {
  let latest = 0;
  const ask = async () => {
    const at = ++latest;
    const body = new URLSearchParams();
    for (const name of ["csrf_token", ...names]) body.set(name, String(new FormData(form).get(name) ?? ""));
    try {
      const answer = await fetch(address, { method: "POST", headers: { Accept: "application/json" }, body });
      if (at !== latest) return; // a later one is under way
      if (answer.status === tooMany) setTimeout(() => { if (at === latest) void ask(); }, 1000);
      else show(answer.ok ? await answer.json() : {});
    } catch {
      // Whoever types goes on without an answer.
    }
  };
  return () => void ask();
}

/** afterTyping calls act once somebody has typed into one of the fields and paused. */
function afterTyping(fields: (HTMLElement | null)[], act: () => void): void {
  let timer = 0;
  for (const field of fields) {
    field?.addEventListener("input", () => {
      clearTimeout(timer);
      timer = window.setTimeout(act, pause);
    });
  }
}

/** portFiller returns a function that prefills the port of a blank form, until the user enters one. */
function portFiller(form: HTMLFormElement): (exposed: number[]) => void {
  const port = form.querySelector<HTMLInputElement>("#f-container_port");
  const hasImage = form.querySelector<HTMLInputElement>("#f-repository")?.defaultValue;
  if (!port || hasImage && !("suggestPort" in form.dataset)) return () => {};
  let edited = false;
  port.addEventListener("input", (e) => { edited ||= !(e instanceof Prefill); });
  return (exposed) => {
    if (edited) return;
    // Lower ports, other than the default, are mostly SSH or TLS.
    const best = exposed.find((p) => String(p) === port.defaultValue) ?? exposed.find((p) => p >= 1024) ?? exposed[0];
    port.value = String(best ?? port.defaultValue);
    port.dispatchEvent(new Prefill()); // for the summary
  };
}

export function startSpec(form: HTMLFormElement): void {
  const found = document.getElementById("image-found");
  if (form.dataset.images && found) {
    const fillPort = portFiller(form);
    const ask = asker(form, form.dataset.images, ["repository", "tag"], (answer) => {
      found.hidden = !answer.found && !answer.problem;
      found.textContent = answer.found ? `✓ ${say("Image found.")}` : answer.problem ?? "";
      const ports = answer.ports?.join(", ");
      if (ports) found.append(" ", say("Exposed ports: %s", ports));
      const volumes = answer.volumes?.join(", ");
      const advice = volumes && say("The image stores data in %s. Add a volume to keep it.", volumes);
      if (advice) found.append(document.createElement("br"), advice);
      fillPort(answer.ports ?? []);
      found.classList.toggle("text-warning-emphasis", !answer.found);
    });
    afterTyping([document.getElementById("f-repository"), document.getElementById("f-tag")], ask);
    if ("suggestPort" in form.dataset) ask();
  }
  const repository = form.querySelector<HTMLInputElement>("[name=repository]");
  const tag = form.querySelector<HTMLInputElement>("[name=tag][required]");
  if (repository && tag) {
    // A pasted reference includes its tag.
    const update = () => { tag.required = !/:[^/]+$/.test(repository.value); };
    repository.addEventListener("input", update);
    update();
  }
  startTry(form);
  startVariables(form);
  startSummary(form, startEntries(form));
  startSettings(form);
  guardTyping(form);
}

function startTry(form: HTMLFormElement): void {
  const button = document.getElementById("try-command");
  const shown = document.getElementById("arguments");
  if (!button || !shown) return;
  const ask = asker(form, "/containers/command", ["command"], (answer) => {
    const list = document.createElement("ol");
    for (const text of answer.arguments ?? []) {
      const argument = document.createElement("code");
      argument.textContent = text;
      list.appendChild(document.createElement("li")).append(argument);
    }
    shown.replaceChildren(answer.problem ?? (list.childElementCount ? list : say("The image's default command is used.")));
  });
  button.hidden = false;
  button.addEventListener("click", () => {
    shown.hidden = !shown.hidden;
    button.setAttribute("aria-expanded", String(!shown.hidden));
    if (!shown.hidden) ask();
  });
  afterTyping([document.getElementById("f-command")], () => { if (!shown.hidden) ask(); });
}
