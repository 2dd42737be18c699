package webui

import (
	"bytes"
	"cmp"
	"net/url"

	"kiosc/cluster/state"
	"kiosc/manager/locale"
)

// Barred is an app that its visitor opens below a bar.
type Barred struct {
	Container, Title string
	// Frame is where the app is, at the same host as the bar; Base is what its addresses begin with.
	Frame, Base string
	// Site is the address of these pages, if the app has another origin; else empty.
	Site string
	User string
	// Restarting is the container or instance that the visitor may restart; empty for none. Own says that there is an
	// instance for the visitor alone.
	Restarting string
	Own        bool
	// Language is that of the visitor's account, if it has one, and Languages are those that the browser asks for.
	Language, Languages string
}

// barPage has an app below a bar. It is of the app's own origin, whose scripts can read it: nothing in it gives a
// right, and what it leads to asks again.
type barPage struct {
	Title, Frame, Base string
	// Script and Style are empty where the assets were not built.
	Script, Style string
	// Addresses of Kiosc's pages; empty for none.
	Apps, Restart, Help string
}

var barTemplate = parse("bar.html")

// Bar makes the page for an app below a bar, and says what it may load.
func (ui *UI) Bar(b Barred) (html []byte, policy string) {
	p := barPage{Title: b.Title, Frame: b.Frame, Base: b.Base}
	if ui.assets.Built {
		p.Script, p.Style = b.Site+ui.assets.BarScript, b.Site+ui.assets.BarStyle
	}
	if !state.CameForReview(b.User) {
		p.Help = ui.svc.Site.Branding().Support
	}
	if !state.CameByLink(b.User) {
		p.Apps = b.Site + galleryPath
		switch {
		case b.Own:
			p.Restart = b.Site + "/containers/own/" + b.Container
		case b.Restarting != "":
			p.Restart = b.Site + "/containers/restart/" + url.PathEscape(b.Restarting)
		}
		if p.Help == "" {
			p.Help = b.Site + "/manual/"
		}
	}
	var out bytes.Buffer
	if err := barTemplate.part(&out, locale.Choose(b.Language, b.Languages), "bar", p); err != nil {
		ui.opts.Logger.Error("the bar above an app can't be made", "error", err)
	}
	from := cmp.Or(policySource(b.Site), "'self'")
	return out.Bytes(), "default-src 'none'; script-src " + from + "; style-src " + from + "; frame-src *; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
}
