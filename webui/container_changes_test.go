package webui_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/human"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

func TestRevisions_ShowMessagesAndChanges(t *testing.T) {
	s := newSite(t)
	s.confirm(s.drop("QC/index.html", "<h1>one\n", "QC/old.txt", "a"), "revision_message", "First <draft>")
	s.FinishActions()
	s.confirm(s.drop("QC/index.html", "<h1>two\n", "QC/a&b.txt", "b"))
	s.FinishActions()
	app := s.projectApps()[0]
	update := "/containers/update/" + app.ID
	edit := func(message string) answer {
		fields := form(t, s.get("owner", update).body, "description", "New", "revision_message", message)
		return s.post("owner", update, fields...)
	}
	require.Regexp(t, `(?s)value="x{201}".*up to 200 characters`, edit(strings.Repeat("x", 201)).body)
	require.Equal(t, http.StatusFound, edit("Describe it").status)

	history := s.get("contributor", "/containers/history/"+app.ID).body
	require.Regexp(t, `(?s)Built-in file server.*>Describe it<.*>Added<.*>a&amp;b.txt<.*>Changed<.*>index.html<.*`+
		`>Removed<.*>old.txt<.*/diff/`+app.ID+`\?from=1&amp;to=2.*First &lt;draft&gt;`, history)
	rollback := s.get("contributor", "/containers/rollback/"+app.ID+"?revision=1").body
	require.Regexp(t, `(?s)First &lt;draft&gt;.*>Removed<.*>a&amp;b.txt<.*>Added<.*>old.txt<`, rollback)
	require.NotContains(t, history+rollback, human.ID(app.Spec.Bundle))
	require.Contains(t, rollback, "This image is part of Kiosc")
	require.NotRegexp(t, "pinned|No image was recorded|registry digest", rollback)
	require.Regexp(t, `(?s)Built-in file server.*data-field="revision"><a [^>]+>3<`,
		s.get("contributor", "/containers/detail/"+app.ID).body)

	diff := "/containers/diff/" + app.ID + "?from=1&to=2"
	require.Contains(t, s.get("contributor", diff).body, "<del>-&lt;h1&gt;one</del><ins>&#43;&lt;h1&gt;two</ins>")
	require.NotContains(t, s.get("contributor", diff+"&path=a%26b.txt").body, "index.html")
	require.Equal(t, http.StatusForbidden, s.get("guest", diff).status)
	require.Equal(t, http.StatusNotFound, s.get("owner", diff+"x").status)
	events, err := s.Service.Timeline.List(auth.Operator(), s.Project, timeline.Filter{Limit: 50})
	require.NoError(t, err)
	var reads []string
	for _, e := range events {
		if e.Name == "bundle_download" {
			reads = append(reads, e.Description)
		}
	}
	require.Equal(t, []string{"view the code changes of {container} from revision 1 to 2"}, reads)
}
