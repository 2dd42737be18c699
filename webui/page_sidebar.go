package webui

import (
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/projects"
)

// sidebar lists the sections of a project, the administration or the manual.
type sidebar struct {
	Label  msg.Text // names the landmark
	Title  msg.Text
	Groups []navGroup
}

type navGroup struct {
	Label msg.Text // optional
	Links []navLink
}

// add appends a link, and starts a new group if its label differs from the last one's.
func (s *sidebar) add(group msg.Text, link navLink) {
	if len(s.Groups) == 0 || s.Groups[len(s.Groups)-1].Label != group {
		s.Groups = append(s.Groups, navGroup{Label: group})
	}
	last := &s.Groups[len(s.Groups)-1]
	last.Links = append(last.Links, link)
}

// projectSections are the pages of a project, each for users with a permission. A row without a path is the
// heading of those that follow.
var projectSections = []struct {
	label      msg.Text
	path, icon string
	right      auth.Right
	categories bool     // have it, too
	pages      []string // other path prefixes that belong to it
}{
	{"Overview", "/project/", "house", auth.FindProject, true, nil},
	{"Apps", "/containers/", "box", auth.ViewContainer, false, nil},
	{"Published versions", projectVersionsPath, "archive", auth.ViewContainer, false, []string{importVersionPath}},
	{label: "Data"},
	{"Small files", "/files/", "folder", auth.ViewFiles, false, nil},
	// Guests may list volumes and read templates, but can do nothing with them.
	{"Volumes", projectVolumesPath, "database", auth.ViewPersonalVolumes, false, []string{myVolumesPath}},
	{label: "App setup"},
	{"Templates", "/containertemplates/project/", "layers", auth.ViewLogs, false, nil},
	{"Images", "/containers/images/", "box-seam", auth.ManageImages, false, nil},
	{"Registries", "/containers/registries/", "key", auth.ManageCredentials, false, nil},
	{"Network", networkPath, "shield-lock", auth.ViewLogs, false, nil},
	{label: "Management"},
	{"Members", "/project/members/", "people", auth.ViewMembers, true, []string{"/project/invites/"}},
	{"Operations", projectOperationsPath, "hourglass-split", auth.ViewLogs, false, nil},
	{"Timeline", "/timeline/", "clock-history", auth.ViewTimeline, true, nil},
	{"Settings", "/project/update/", "gear", auth.UpdateProject, true, []string{"/project/delete/"}},
}

// projectSidebar marks the section with the longest prefix of the path.
func projectSidebar(view projects.View, path string) *sidebar {
	bar := &sidebar{Label: "Project", Title: msg.Verbatim(view.Title)}
	var here string
	var best int
	for _, section := range projectSections {
		for _, prefix := range append([]string{section.path}, section.pages...) {
			if strings.HasPrefix(path, prefix) && len(prefix) > best {
				here, best = section.path, len(prefix)
			}
		}
	}
	var heading msg.Text
	for _, section := range projectSections {
		if section.path == "" {
			heading = section.label
		} else if (section.categories || view.Type != state.TypeCategory) && view.Rights[section.right] {
			bar.add(heading, navLink{section.label, section.path + view.ID, section.icon, section.path == here})
		}
	}
	if bar.Groups == nil {
		return nil
	}
	return bar
}

// sidebarFor derives the sidebar from the route. It returns nil if the page has none, or the user may not see it.
func (ui *UI) sidebarFor(v *request) *sidebar {
	var view projects.View
	var err error
	switch path := v.Path(); {
	case strings.HasPrefix(path, "/kioscadmin/"):
		if !v.Actor.Administers() {
			return nil
		}
		section, _, _ := strings.Cut(strings.TrimPrefix(path, "/kioscadmin/"), "/")
		return adminSidebar(section)
	case strings.HasPrefix(path, "/containers/proxy/"), strings.HasPrefix(path, galleryPath):
		return nil // on the way to an app
	case v.Params("project") != "" && v.viewed != nil:
		view = *v.viewed
	case v.Params("project") != "":
		view, err = ui.svc.Projects.Head(v.Actor, v.Params("project"))
	case v.Params("container") != "":
		view, err = ui.svc.Projects.OfContainer(v.Actor, strings.ToLower(v.Params("container")))
	default:
		return nil
	}
	if err != nil {
		return nil // the page reports it
	}
	return projectSidebar(view, v.Path())
}
