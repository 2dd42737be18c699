// The apps' origin, as seen from Kiosc's pages.

const checkTimeout = 10_000; // ms

/** checkAppOrigin shows a warning if this browser cannot reach the apps' origin. */
export async function checkAppOrigin(warning: HTMLElement): Promise<void> {
  const reached = await fetch(warning.dataset.appOrigin ?? "", {
    credentials: "omit", cache: "no-store", signal: AbortSignal.timeout(checkTimeout),
  }).then((response) => response.ok, () => false);
  warning.hidden = reached;
  warning.dataset.checked = "";
  if (!reached) document.querySelector("[data-all-well]")?.remove();
}

/** evictWorkers removes the service workers that apps registered while they shared this origin. Kiosc has none. */
export async function evictWorkers(): Promise<void> {
  try {
    const registrations = await navigator.serviceWorker.getRegistrations();
    await Promise.all(registrations.map((registration) => registration.unregister()));
  } catch {
    // The browser has no service workers here, for example without TLS.
  }
}
