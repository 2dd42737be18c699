// Shows only the fields of the container form that apply. A field with a value or an error is never hidden.

import { say } from "./words";

/** valueOf returns what the form would submit for a field. */
export function valueOf(form: HTMLFormElement, name: string): string {
  const field = form.elements.namedItem(name) as HTMLInputElement | null;
  return !field || field.type === "checkbox" && !field.checked ? "" : field.value.trim();
}

/** applicable reports for each conditional field whether it applies. */
export function applicable(form: HTMLFormElement): Record<string, boolean> {
  const mode = valueOf(form, "instances");
  const replicated = mode === "shared" && Number(valueOf(form, "replicas")) > 0;
  const hasVolumes = valueOf(form, "volumes") !== "";
  return {
    replicas: mode === "shared",
    seats: mode === "seats",
    min_instances: mode !== "shared",
    max_instances: mode !== "shared",
    parameters: mode !== "shared",
    end_at_logout: mode === "per user",
    volumes: mode !== "seats" && !replicated,
    auto_restore: hasVolumes,
    snapshot_pause: hasVolumes,
    ignore_snapshot_defaults: hasVolumes,
    volume_limit: hasVolumes,
    data_mounts: form.querySelector("[data-mount]") !== null,
    heartbeat_url: valueOf(form, "protocol") !== "h2c",
    registry_password: valueOf(form, "registry_user") !== "",
  };
}

/** reveal opens the section of a field. */
export function reveal(field: Element | null): void {
  const section = field?.closest("details");
  if (section) section.open = true;
}

export function startSettings(form: HTMLFormElement): void {
  const settings = (within: Element) => [...within.querySelectorAll<HTMLElement>("[data-setting]")];
  const isSet = (setting: HTMLElement) => valueOf(form, setting.dataset.setting ?? "") !== setting.dataset.default;
  const notes = new Map<HTMLElement, HTMLElement>();
  const update = () => {
    const applies = applicable(form);
    for (const setting of settings(form)) {
      const unused = applies[setting.dataset.setting ?? ""] === false;
      const stays = isSet(setting) || setting.querySelector(".is-invalid") !== null ||
        setting.contains(document.activeElement);
      setting.hidden = unused && !stays;
      if (unused && !notes.has(setting)) notes.set(setting, addNote(setting));
      const note = notes.get(setting);
      if (note) note.hidden = !unused || !isSet(setting);
    }
    for (const hint of form.querySelectorAll(".section-hint")) {
      const labels = settings(hint.closest("details") ?? hint).filter(isSet).map((s) => s.querySelector("label"));
      hint.textContent = labels.map((label) => label?.firstChild?.textContent?.trim()).join(", ");
    }
  };
  form.addEventListener("input", update);
  addEventListener("pageshow", update);
  update();

  // Error pages link to single fields.
  const target = document.getElementById(location.hash.slice(1))?.closest<HTMLElement>("[data-setting]");
  if (target) {
    target.hidden = false;
    reveal(target);
    target.querySelector<HTMLElement>(":is(input, select, textarea):not([hidden])")?.focus();
  }
}

function addNote(setting: HTMLElement): HTMLElement {
  const note = document.createElement("div");
  note.className = "form-text text-warning-emphasis";
  note.textContent = say("This field does not apply with the current settings. Clear it if you no longer need it.");
  setting.firstElementChild?.append(note);
  return note;
}
