package webui

import (
	"strings"

	"kiosc/cluster/msg"
)

// navLink is an address in the bar at the top of every page.
type navLink struct {
	Label msg.Text
	Href  string
	Here  bool // the page belongs there
}

// navPlaces are these addresses. Pages are how the addresses of the pages begin that belong to each.
var navPlaces = []struct {
	label msg.Text
	href  string
	admin bool
	pages []string
}{
	{"Apps", galleryPath, false, nil},
	{"Projects", projectsPath, false, []string{"/project/", "/containers/", "/containertemplates/project", "/files/",
		"/timeline/", myVolumesPath}},
	{"Templates", "/containertemplates/site", false, []string{"/containertemplates/site"}},
	{"API tokens", "/tokens/", false, []string{"/tokens/", "/api/"}},
	{"Containers", "/containerlist/", false, []string{"/containerlist/"}},
	{"My volumes", myVolumesPath, false, nil},
	{"Admin", overviewPath, true, []string{"/kioscadmin/", "/timeline/site"}},
}

// navFor is the bar on the page at a path. The longest beginning that fits says where the page belongs.
func navFor(path string, admin bool) (links []navLink) {
	if path == "/" {
		path = projectsPath
	}
	best, at := 0, -1
	for _, place := range navPlaces {
		if place.admin && !admin {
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
