package webui

import (
	"cmp"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/projects"
)

var stateFilters = []struct {
	group projects.StateGroup
	label msg.Text
}{
	{"", "All"},
	{projects.GroupRunning, "Running"},
	{projects.GroupStopped, "Stopped"},
	{projects.GroupFailed, "Failed"},
}

func (q listQuery) excludes(s *state.Status) bool {
	return q.state != "" && q.state != string(projects.GroupOf(s))
}

// States returns the links of the state filter.
func (p pager) States() (links []navLink) {
	current := p.State
	for _, filter := range stateFilters {
		p.State = string(filter.group)
		links = append(links, navLink{Label: filter.label, Href: p.address(p.Sort, 1), Here: p.State == current})
	}
	return links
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

// Views returns the links that switch between tiles and a table.
func (p pager) Views() []navLink {
	current := cmp.Or(p.View, tilesView)
	link := func(label msg.Text, view, icon string) navLink {
		p.View = view
		return navLink{label, p.address(p.Sort, 1), icon, view == current}
	}
	return []navLink{link("Tiles", tilesView, "grid"), link("Table", tableView, "list-ul")}
}

// recallView remembers the chosen view, or adds the remembered one to the query. Live updates use the same query, so
// they fit their page even if another tab switches the view.
func (ui *UI) recallView(v *request) {
	switch view := v.Query("view"); {
	case view == tilesView || view == tableView:
		ui.setCookie(v.Ctx, viewCookie, view, viewSeconds)
	case ui.cookie(v.Ctx, viewCookie) == tableView:
		uri := v.Request().URI()
		uri.QueryArgs().Set("view", tableView)
		v.Request().Header.SetRequestURIBytes(uri.RequestURI())
	}
}
