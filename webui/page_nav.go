package webui

import (
	"strings"

	"kiosc/cluster/msg"
	"kiosc/manager/auth"
)

// navLink is a link in the top bar or the sidebar.
type navLink struct {
	Label msg.Text
	Href  string
	Icon  string
	Here  bool // the page belongs there
}

// audience is who sees a link. Each includes those that follow.
type audience int

const (
	everyone audience = iota
	contributors
	administrators
)

// navPlaces are the links of the top bar. Pages are the path prefixes that belong to each.
var navPlaces = []struct {
	label    msg.Text
	href     string
	audience audience
	pages    []string
}{
	{"Apps", galleryPath, everyone, []string{appTablePath}},
	{"Projects", projectsPath, everyone, []string{"/project/", "/containers/", "/containertemplates/project", "/files/",
		"/timeline/", projectVolumesPath}},
	{"Templates", "/containertemplates/site", contributors, []string{"/containertemplates/site"}},
	{"Administration", overviewPath, administrators, []string{"/kioscadmin/", "/timeline/site"}},
}

// navFor returns the top bar of the page at a path. The longest matching prefix selects the current link.
func navFor(path string, viewer audience) (links []navLink) {
	if path == "/" {
		path = projectsPath
	}
	best, at := 0, -1
	for _, place := range navPlaces {
		if place.audience > viewer {
			continue
		}
		if path == place.href {
			best, at = len(path), len(links)
		}
		for _, begin := range place.pages {
			if strings.HasPrefix(path, begin) && len(begin) > best {
				best, at = len(begin), len(links)
			}
		}
		links = append(links, navLink{Label: place.label, Href: place.href})
	}
	if at >= 0 {
		links[at].Here = true
	}
	return links
}

func (ui *UI) audienceOf(a auth.Actor) audience {
	if a.Administers() {
		return administrators
	}
	contributes, err := ui.svc.Projects.Contributes(a)
	if err != nil {
		ui.opts.Logger.Error("cannot read the user's roles", "error", err)
	}
	if contributes {
		return contributors
	}
	return everyone
}
