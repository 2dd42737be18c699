package webui_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSearch(t *testing.T) {
	s := newSite(t)
	id := s.Container("Kidney <atlas>")
	page := s.get("guest", "/search/?q=kidney").body
	require.Contains(t, page, `href="/containers/detail/`+id+`">Kidney &lt;atlas&gt;</a>`)
	require.Contains(t, page, "in Mice")
	require.Contains(t, s.get("guest", "/search/?q=liver").body, "No results match all search terms.")
	require.Contains(t, s.get("guest", "/search/?q=type:planet").body, "Unknown type planet.")
	require.NotContains(t, s.get("outsider", "/search/?q=kidney").body, id)

	var got struct {
		Hits []struct{ Type, Title, Project, Href string }
	}
	require.NoError(t, json.Unmarshal([]byte(s.get("guest", "/search/ajax?q=kidney").body), &got))
	require.Len(t, got.Hits, 1)
	require.Equal(t, "app", got.Hits[0].Type)
	for _, hit := range got.Hits {
		require.Equal(t, http.StatusOK, s.get("guest", hit.Href).status)
	}
	require.Equal(t, http.StatusUnauthorized, s.get("", "/search/ajax?q=kidney").status)
}

// TestWhatIsFoundHasAPage follows the results of each type.
func TestWhatIsFoundHasAPage(t *testing.T) {
	s := newSite(t)
	s.Container("Common")
	s.post("owner", "/containertemplates/project/create/"+s.Project, "title", "Common", "repository", "nginx",
		"tag", "1", "container_port", "80", "timeout", "60", "max_retries", "5", "inactivity_threshold", "7",
		"pull_policy", "missing")
	s.post("root", "/kioscadmin/users/create", "username", "common", "name", "", "is_active", "true")
	s.post("root", "/project/create", "title", "Common", "type", "CATEGORY")
	var got struct {
		Hits []struct{ Type, Href string }
	}
	require.NoError(t, json.Unmarshal([]byte(s.get("root", "/search/ajax?q=common").body), &got))
	types := make(map[string]bool)
	for _, hit := range got.Hits {
		types[hit.Type] = true
		require.Equal(t, http.StatusOK, s.get("root", hit.Href).status, hit.Href)
	}
	require.Equal(t, map[string]bool{"app": true, "template": true, "user": true, "category": true}, types)
}

func TestSearch_OriginalURLsRedirect(t *testing.T) {
	s := newSite(t)
	for from, to := range map[string]string{
		"/project/search/results/?s=a%26b+type:project": "/search/?q=a%26b+type%3Aproject",
		"/project/search/results?s=kidney":              "/search/?q=kidney",
		"/project/search/results/":                      "/search/",
		"/project/search/advanced":                      "/search/",
	} {
		require.Equal(t, to, s.get("guest", from).header.Get("Location"), from)
	}
}
