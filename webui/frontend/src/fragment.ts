// The fragment of a link into an app never reaches the server. Redirects keep it, but forms and links do not.

export function keepFragment(): void {
  const form = document.querySelector<HTMLFormElement>("form[data-keep-fragment]");
  if (!form || !location.hash) return;
  form.action += location.hash;
  const login = form.parentElement?.querySelector<HTMLAnchorElement>("a[href^='/login/']");
  if (login) login.hash = location.hash;
}
