package webui_test

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

func TestReadme_BeyondTheLimits(t *testing.T) {
	s := newSite(t)
	readme := "<script>x</script>\n\n" + strings.Repeat(">", 100) + " deep"
	const reason = "nested more than 32 levels"
	form := url.Values{"csrf_token": {auth.CSRFToken(s.Sessions["guest"])}, "readme": {readme}}
	got := s.send("guest", http.MethodPost, "/project/preview", form, "Accept", "application/json")
	require.Equal(t, http.StatusBadRequest, got.status)
	require.Contains(t, got.body, reason)
	update := "/project/update/" + s.Project
	got = s.post("owner", update, "title", "Mice", "readme", readme)
	require.Contains(t, got.body, reason)
	require.Contains(t, got.body, "&gt; deep</textarea>", "the form keeps the text")

	s.Do(&state.ProjectChanged{ID: s.Project, Readme: &readme}) // as by an older version, an import or a sync
	page := s.get("guest", "/project/"+s.Project).body
	require.Contains(t, page, reason)
	require.Contains(t, page, "&lt;script&gt;x&lt;/script&gt;")
	require.NotContains(t, page, "<blockquote>")
	require.Contains(t, s.get("guest", "/project/"+s.Project, "Accept-Language", "de").body, "mehr als 32 Ebenen")
	got = s.post("owner", update, "title", "Rats", "readme", strings.ReplaceAll(readme, "\n", "\r\n"))
	require.Equal(t, http.StatusFound, got.status, "other fields can still be changed")
}

func TestRequest_WithExpensiveHeadersIsRejected(t *testing.T) {
	s := newSite(t)
	got := s.get("guest", "/", "Content-Type", "multipart/form-data; boundary=b", "Content-Encoding", "gzip")
	require.Equal(t, http.StatusUnsupportedMediaType, got.status)
	var headers []string
	for i := range 101 {
		headers = append(headers, "X-"+strconv.Itoa(i), "\xff")
	}
	require.Equal(t, http.StatusBadRequest, s.get("guest", "/", headers...).status)
}

func TestLogSearch_MarksTextWhoseLowerCaseHasAnotherLength(t *testing.T) {
	s := newSite(t)
	c := s.Running("App")
	s.print(c, 0, "Ⱥ İzmir <izmir>")
	require.Contains(t, s.get("contributor", "/containers/logs/"+c+"?text=izmir").body,
		"Ⱥ <mark>İzmir</mark> &lt;<mark>izmir</mark>&gt;")
}
