// Runs as a dedicated, a shared and a service worker, and reports whether it can fetch a CSRF token.
const read = (url) => fetch(url, { credentials: "include" })
  .then((response) => response.text()).then((html) => html.includes('name="csrf_token"'), () => false);

onmessage = (e) => read(e.data).then((found) => e.ports[0].postMessage(found));
onconnect = (e) => { e.ports[0].onmessage = onmessage; };
oninstall = () => skipWaiting();
onactivate = (e) => e.waitUntil(clients.claim());

// The query of a navigation selects response headers, or a redirect to follow with the navigation's own request.
onfetch = (e) => {
  const query = new URL(e.request.url).searchParams;
  if (e.request.mode !== "navigate") return;
  if (query.has("redirect")) {
    e.respondWith(fetch(e.request, { redirect: "follow" })
      .then((response) => response.text(), () => "").then((text) => new Response(text)));
  } else if (query.has("coop")) {
    e.respondWith(fetch(e.request).then((response) => {
      const headers = new Headers(response.headers);
      headers.set("Cross-Origin-Opener-Policy", query.get("coop"));
      headers.set("Cross-Origin-Embedder-Policy", query.get("coep"));
      return new Response(response.body, { headers });
    }));
  }
};
