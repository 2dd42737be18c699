// The state of a container as the server tells it, and how the parts of a page that show it are brought up to date.

export interface LiveState {
  state: string;
  state_color: string;
  state_shown: string;
  state_bell: string | null;
  reason: string;
  container_id: string;
  container_ip: string;
  date_last_docker_log: string | null;
  last_action: string;
  since: string;
  image_id: string;
  node: string;
  host_port: string;
  step: string;
  percent: number;
  ongoing: boolean;
  queued: boolean;
  answering: boolean;
  starting: boolean;
  allowed: string[];
  // Only events have these: the HTML that explains a failure, and the action that has a button.
  failure?: string;
  primary?: string;
  // After a failed deployment, "Deploy new code" precedes "Open" or replaces it.
  redeploy?: "first" | "only";
  // The number of running instances in words, if the app has a pool.
  instances?: string;
  // The number of the current revision, for users who can see the revisions.
  revision?: number;
  // The HTML of the blocked destinations, if there are any.
  blocked?: string;
  // The HTML of the active operations, if there are any.
  operations?: string;
}

/** live finds a part of the page that changes. */
export function live(root: ParentNode, name: string): HTMLElement | null {
  return root.querySelector<HTMLElement>(`[data-live="${name}"]`);
}

/** setText leaves what is right already alone, so that screen readers say only what changed. */
export function setText(el: Element | null, text: string): void {
  if (el && el.textContent !== text) el.textContent = text;
}

/** showProgress sets a progress bar; below 0 nobody knows how far it is. */
export function showProgress(bar: HTMLProgressElement | null, percent: number): void {
  if (!bar) return;
  if (percent >= 0) bar.value = percent;
  else bar.removeAttribute("value");
}

/** apply brings the badge, the buttons and the way to the app inside root up to date. */
export function apply(root: HTMLElement, s: LiveState): void {
  const badge = live(root, "badge");
  if (badge) {
    badge.className = `badge state text-bg-${s.state_color}`;
    const spinner = badge.querySelector(".spinner-border");
    if (s.ongoing && !spinner) {
      const made = document.createElement("span");
      made.className = "spinner-border";
      made.setAttribute("aria-hidden", "true");
      badge.prepend(made);
    } else if (!s.ongoing) {
      spinner?.remove();
    }
    setText(badge.querySelector("span:last-child"), s.state_shown);
  }
  const bell = live(root, "bell");
  if (bell) {
    bell.hidden = !s.state_bell;
    setText(bell, s.state_bell ?? "");
  }
  for (const button of root.querySelectorAll<HTMLElement>("[data-action]")) {
    button.hidden = !s.allowed.includes(button.dataset.action ?? "") || button.dataset.action === s.primary;
  }
  for (const button of root.querySelectorAll<HTMLElement>("[data-primary]")) {
    button.hidden = button.dataset.primary !== s.primary;
  }
  const open = root.querySelector<HTMLAnchorElement>("[data-open]");
  const ready = s.state === "running" && s.answering && !s.starting;
  if (open) open.href = (ready ? open.dataset.app : open.dataset.lobby) ?? "";
  const redeploy = root.querySelector<HTMLElement>("[data-redeploy]");
  if (redeploy) {
    redeploy.hidden = !s.redeploy;
    open?.classList.toggle("btn-primary", !s.redeploy);
    open?.classList.toggle("btn-outline-secondary", !!s.redeploy);
    open?.classList.toggle("d-none", s.redeploy === "only");
  }
}
