// The lobby: starts the app, tells what happens, and goes there once it answers.

import { live, setText, showProgress, type LiveState } from "./state";
import { Stream } from "./stream";
import { say } from "./words";

const slowAfter = 120_000; // ms
const firstRetry = 50, lastRetry = 1000; // ms
const explainAfter = 10_000; // ms in which most apps have begun to answer
const maxRestarts = 3;
const askAgain = 5000; // who doesn't ask for 30 s has left the queue
const notReady = [502, 503, 504];

export function startLobby(root: HTMLElement): void {
  const lobby = new Lobby(root);
  if (root.dataset.started !== undefined) lobby.resume();
  else if (root.dataset.held === undefined) void lobby.start();
}

class Lobby {
  private readonly container: string;
  private readonly next: string;
  private stream: Stream | null = null;
  private awaiting: symbol | null = null; // identifies the current call of awaitApp
  private healthy = false; // the app passes its health check, or has none
  private ready = false; // and the agent has found its port open
  private wake = (): void => {};
  private slow = 0;
  private restarts = 0;
  private queued = false;
  private turn = 0;
  private problem: string | undefined;

  constructor(private readonly root: HTMLElement) {
    this.container = root.dataset.container ?? "";
    this.next = root.dataset.target ?? "/";
    this.part("again")?.addEventListener("click", () => this.start());
    addEventListener("pagehide", () => this.stream?.close());
  }

  private part(name: string): HTMLElement | null { return live(this.root, name); }

  /** resume follows a start that the request for this page has made. */
  resume(): void {
    this.warnIfSlow();
    this.follow();
  }

  async start(): Promise<void> {
    this.stream?.close();
    clearTimeout(this.turn);
    if (!this.queued) this.waiting(say("Starting the app…"), "");
    this.warnIfSlow();
    try {
      const answer = await fetch(`/containers/proxy/lobby/${this.container}?${this.root.dataset.values}`, {
        method: "POST",
        headers: { Accept: "application/json", "X-CSRF-Token": this.root.dataset.csrf ?? "" },
        body: new URLSearchParams({ next: this.root.dataset.next ?? "", anew: this.root.dataset.replaces ?? "" }),
      });
      if (answer.headers.has("Kiosc-Question")) { // the parameters have changed, or another tab chose other values
        location.reload();
        return;
      }
      const body = await answer.json();
      if (answer.status === 429) { // somebody has just acted on the container
        const seconds = Number(answer.headers.get("Retry-After")) || 1;
        setTimeout(() => void this.start(), seconds * 1000);
        return;
      }
      if (!answer.ok) {
        this.stopped(body.message ?? say("The app failed to start."));
        return;
      }
      this.show(body);
    } catch {
      this.stopped(say("The server cannot be reached. Check your connection and try again."));
      return;
    }
    this.follow();
  }

  private warnIfSlow(): void {
    clearTimeout(this.slow);
    this.slow = window.setTimeout(() => this.toggle("slow", true), slowAfter);
  }

  private follow(): void {
    this.stream = new Stream(`/containers/ajax/events/${this.container}?as=visitor`, "place", "", {
      state: (s: LiveState) => this.show(s),
      deleted: () => this.stopped(say("The app was deleted."), false),
    }, (status) => this.stopped(say(status === 401 ? "Your session has expired. Reload the page to log in again." :
      "You no longer have access to this app.")));
    this.stream.open();
  }

  private show(s: LiveState): void {
    setText(this.part("node"), s.node ? say("Docker host: %s", s.node) : "");
    this.queued = s.queued;
    if (s.queued) {
      this.awaiting = null;
      this.waiting(say("The app is at capacity."),
        `${s.step} ${say("Keep this page open, and the app will open automatically.")}`);
      clearTimeout(this.turn);
      this.turn = window.setTimeout(() => void this.start(), askAgain);
    } else if (s.ongoing && !s.starting) {
      this.awaiting = null;
      const percent = s.percent >= 0 ? ` (${s.percent} %)` : "";
      this.waiting(say("Starting the app…"), s.step ? s.step + percent : `${s.state_shown} …`);
      showProgress(this.part("bar") as HTMLProgressElement | null, s.percent);
      this.toggle("bar", s.percent >= 0);
    } else if (s.state === "running") {
      this.healthy = s.answering;
      this.ready = s.answering && !s.starting;
      if (this.ready) this.wake();
      void this.awaitApp();
    } else if (s.state === "failed") {
      this.stopped(s.last_action.startsWith("stop") ? say("The app was stopped.") : say("The app failed to start."));
      this.showProblem(s.failure ?? "");
    } else if ((s.state === "initial" || s.state === "exited" && s.last_action.startsWith("stop")) &&
      this.restarts < maxRestarts) {
      this.restarts++; // it was being stopped, or the visitor's own instance ended, when its visitor came
      void this.start();
    } else {
      this.stopped(s.state === "exited" ? say("The app was stopped.") :
        say("The app is not running. Status: %s.", s.state_shown));
      this.showProblem(s.failure ?? "");
    }
  }

  /**
   * awaitApp opens a running app after one successful request. If the first one fails, it waits for the server to push
   * that the app is ready, and only asks why that takes long. It retries if a ready app fails: an app may listen before
   * it can respond, and older agents do not check the port.
   */
  private async awaitApp(): Promise<void> {
    if (this.awaiting) return;
    const mine = this.awaiting = Symbol();
    this.waiting(say("Starting the app…"), say("Waiting for the app to respond"));
    this.toggle("bar", false);
    const began = Date.now();
    let retry = firstRetry;
    if (!this.healthy) await this.sleep(explainAfter);
    while (this.awaiting === mine) {
      const ready = this.ready;
      const problem = await this.request();
      if (this.awaiting !== mine) return;
      if (problem === null && this.healthy) {
        this.stream?.close();
        setText(this.part("headline"), say("The app is ready. Opening…"));
        location.replace(this.next + location.hash);
        return;
      }
      if (Date.now() - began >= explainAfter) this.explain(problem ?? "");
      if (!this.ready) {
        await this.sleep(explainAfter);
      } else if (ready) {
        await this.sleep(retry);
        retry = Math.min(2 * retry, lastRetry);
      }
    }
  }

  /** request returns why the app does not respond, which may be empty, or null if it does. */
  private async request(): Promise<string | null> {
    try {
      const answer = await fetch(this.next, {
        credentials: "same-origin", redirect: "manual", cache: "no-store", headers: { "Kiosc-Probe": "1" },
      });
      if (notReady.includes(Number(answer.headers.get("Kiosc-Probe-Status") ?? answer.status))) {
        return (await answer.json()).detail ?? "";
      }
      void answer.body?.cancel();
      return null;
    } catch {
      return "";
    }
  }

  /** sleep ends early when the app becomes ready. */
  private sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.wake = resolve;
      setTimeout(resolve, ms);
    });
  }

  /** explain tells why the app doesn't answer. */
  private explain(why: string): void {
    setText(this.part("why"), why);
    this.toggle("why", why !== "");
  }

  private waiting(headline: string, step: string): void {
    this.explain("");
    setText(this.part("headline"), headline);
    this.part("headline")?.classList.remove("text-danger");
    setText(this.part("step"), step);
    this.toggle("spinner", true);
    this.toggle("again", false);
    this.showProblem("");
    this.toggle("ask", false);
  }

  private stopped(headline: string, again = true): void {
    this.awaiting = null;
    clearTimeout(this.slow);
    setText(this.part("headline"), headline);
    this.part("headline")?.classList.add("text-danger");
    setText(this.part("step"), "");
    this.explain("");
    for (const name of ["spinner", "bar", "slow"]) this.toggle(name, false);
    this.toggle("again", again);
    this.toggle("ask", true);
  }

  /** showProblem shows the server's HTML with the cause and remedy of a failure. */
  private showProblem(html: string): void {
    const part = this.part("problem");
    if (part && html !== this.problem) part.innerHTML = this.problem = html;
  }

  private toggle(name: string, shown: boolean): void {
    const el = this.part(name);
    if (el) el.hidden = !shown;
  }
}
