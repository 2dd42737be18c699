package webui_test

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSidebar_MarksTheSection(t *testing.T) {
	s := newSite(t)
	here := regexp.MustCompile(`<li><a href="([^"]*)" aria-current="page">`)
	for path, section := range map[string]string{
		"/project/" + s.Project:                  "/project/" + s.Project,
		"/project/invites/create/" + s.Project:   "/project/members/" + s.Project,
		"/containers/registries/" + s.Project:    "/containers/registries/" + s.Project,
		"/containers/update/" + s.Container("c"): "/containers/" + s.Project,
		"/kioscadmin/users/create":               "/kioscadmin/overview/users",
		"/timeline/site":                         "/timeline/site",
	} {
		found := here.FindAllStringSubmatch(s.get("root", path).body, -1)
		require.Len(t, found, 1, path)
		require.Equal(t, section, found[0][1], path)
	}
}

func TestNavigation_ShowsGuestsOnlyWhatTheyCanUse(t *testing.T) {
	s := newSite(t)
	guest, contributor := s.get("guest", "/project/"+s.Project).body, s.get("contributor", "/project/"+s.Project).body
	for _, link := range []string{"/containertemplates/", "/tokens/", "/volumes/project/",
		"/containers/images/", "/containers/create/"} {
		require.Contains(t, contributor, `href="`+link)
		require.NotContains(t, guest, `href="`+link)
	}
}

func TestSidebar_HasOnlyHeadingsWithEntries(t *testing.T) {
	s := newSite(t)
	for user, want := range map[string][]string{
		"contributor": {"Data", "App setup", "Management"},
		"guest":       {"Data", "Management"},
	} {
		require.Equal(t, want, captures(`"sidebar-group">([^<]*)`, s.get(user, "/project/"+s.Project).body), user)
	}
}
