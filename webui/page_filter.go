package webui

import (
	"cmp"
	"slices"
	"unicode"
	"unicode/utf8"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/msg"
	"kiosc/manager/service/apps"
)

// usualStatuses always have a filter. The others have one only while an app in the list has them.
var usualStatuses = []appstatus.Status{appstatus.Running, appstatus.Stopped, appstatus.Failed}

// withStatus returns the entries that the status filter selects, and the statuses that the filter offers.
func (q listQuery) withStatus(all []*apps.Entry) (kept []*apps.Entry, offered []appstatus.Status) {
	present := map[appstatus.Status]bool{q.state: true}
	for _, e := range all {
		present[e.AppStatus] = true
	}
	offered = slices.DeleteFunc(slices.Clone(appstatus.All), func(s appstatus.Status) bool {
		return !present[s] && !slices.Contains(usualStatuses, s)
	})
	return slices.DeleteFunc(all, func(e *apps.Entry) bool { return q.state != "" && e.AppStatus != q.state }), offered
}

// States returns the links of the status filter.
func (p pager) States() (links []navLink) {
	current := p.State
	add := func(label msg.Text, status appstatus.Status) {
		p.State = string(status)
		links = append(links, navLink{Label: label, Href: p.address(p.Sort, 1), Here: p.State == current})
	}
	add("All", "")
	for _, status := range p.statuses {
		add(status.Text(), status)
	}
	return links
}

// capital turns a translated status into a label.
func capital(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(first)) + text[size:]
}

// Filtered reports whether the list may have more entries than those that match.
func (p pager) Filtered() bool { return p.Find != "" || p.State != "" }

// Unfiltered returns the URL of the whole list.
func (p pager) Unfiltered() string { return (&pager{Action: p.Action, Keep: p.Keep}).address("", 1) }

const (
	tilesView, tableView = "tiles", "table"
	viewCookie           = "kiosc_view"
	viewSeconds          = 365 * 24 * 60 * 60
)

// Views returns the links that switch between tiles and a table, or none if the list has only one view.
func (t containerTable) Views() []navLink {
	if !t.switchable {
		return nil
	}
	p := t.Pager
	link := func(label msg.Text, view, icon string) navLink {
		p.View = view
		return navLink{label, p.address(p.Sort, 1), icon, t.Tiles == (view == tilesView)}
	}
	return []navLink{link("Tiles", tilesView, "grid"), link("Table", tableView, "list-ul")}
}

// showsTiles reports whether the query asks for tiles, given the list's default view.
func (q listQuery) showsTiles(fallback string) bool { return cmp.Or(q.view, fallback) == tilesView }

// recallView remembers the chosen view, or adds the remembered one to the query. Live updates use the same query, so
// they fit their page even if another tab switches the view.
func (ui *UI) recallView(v *request) {
	if view := v.Query("view"); isView(view) {
		ui.setCookie(v.Ctx, viewCookie, view, viewSeconds)
	} else if view := ui.cookie(v.Ctx, viewCookie); isView(view) {
		uri := v.Request().URI()
		uri.QueryArgs().Set("view", view)
		v.Request().Header.SetRequestURIBytes(uri.RequestURI())
	}
}

func isView(name string) bool { return name == tilesView || name == tableView }
