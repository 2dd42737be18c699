package proxy

import "net/http"

// Links into apps may be of any length, and neither they nor what follows their # fit into a chain of redirects. The
// tab keeps such a link while its visitor is being handed over.

// keepTarget has the tab remember where it is, and go on.
func keepTarget(to string) *answer {
	a := newAnswer(http.StatusOK)
	a.script(`try { sessionStorage.setItem("kiosc-return", location.pathname + location.search + location.hash) } catch {}
location.replace(document.querySelector("a").href)`, "Opening the app", to)
	return a
}

// returnToTarget leads on to what keepTarget has had the tab remember, or else to the app's home path.
func returnToTarget(home string) *answer {
	a := newAnswer(http.StatusOK)
	a.script(`let to = document.querySelector("a").pathname
try { to = sessionStorage.getItem("kiosc-return") || to; sessionStorage.removeItem("kiosc-return") } catch {}
location.replace(location.origin + to)`, "Opening the app", home)
	return a
}
