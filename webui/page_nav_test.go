package webui_test

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheBarSaysWhereOneIs(t *testing.T) {
	s := newSite(t)
	here := regexp.MustCompile(`nav-item-link" href="[^"]*" aria-current="true">([^<]*)<`)
	for path, place := range map[string]string{
		"/":                                      "Projects",
		"/apps/":                                 "Apps",
		"/project/" + s.Project:                  "Projects",
		"/containers/" + s.Project:               "Projects",
		"/containers/detail/" + s.Container("c"): "Projects",
		"/containertemplates/project/" + s.Project:  "Projects",
		"/files/" + s.Project:                       "Projects",
		"/timeline/" + s.Project:                    "Projects",
		"/timeline/site":                            "Administration",
		"/kioscadmin/overview/quotas":               "Administration",
		"/containertemplates/site":                  "Templates",
		"/containerlist/?sort=title":                "Apps",
		"/tokens/create":                            "",
		"/account/":                                 "",
		"/project/00000000-0000-0000-0000-00000000": "", // there is no such page
	} {
		var found string
		for _, match := range here.FindAllStringSubmatch(s.get("root", path).body, -1) {
			found += match[1]
		}
		require.Equal(t, place, found, path)
	}
	require.NotContains(t, s.get("owner", "/").body, `href="/kioscadmin`)
}
