package webui_test

import (
	"html"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/managertest"
)

func TestAnOlderDefinitionIsTakenBack(t *testing.T) {
	s := newSite(t)
	id := s.Container("Atlas")
	update, history, detail := "/containers/update/"+id, "/containers/history/"+id, "/containers/detail/"+id
	require.Contains(t, s.get("contributor", history).body, `<td data-label="Changes">Created</td>`)
	changed := form(t, s.get("contributor", update).body, "tag", "2", "command", "run",
		"environment", `{"B": "<masked>", "LEVEL": "debug"}`)
	require.Equal(t, http.StatusFound, s.post("contributor", update, changed...).status)
	noSecret := form(t, s.get("owner", update).body, "environment", `{"LEVEL": "debug"}`, "environment_secret_keys", "")
	require.Equal(t, http.StatusFound, s.post("owner", update, noSecret...).status)

	page := s.get("contributor", history).body
	require.Regexp(t, `(?s)data-label="Revision">3 <.*owner.*Variable B.*data-label="Revision">2<.*contributor.*`+
		`Tag, Command, Variable A, Variable LEVEL.*data-label="Revision">1<`, page)
	require.Contains(t, page, "Changes from revision 2 to 3")
	compared := s.get("contributor", history+"?from=1&to=3").body
	require.Regexp(t, `(?s)Tag</td>.*>latest<.*>2<.*Variable A</td>.*>1<.*>–<.*Variable B</td>.*>secret value<`,
		strings.Split(compared, "Changes from revision 1 to 3")[1])
	require.Contains(t, s.get("contributor", history).body, update+"?version=1")

	back := s.get("contributor", update+"?version=1").body
	require.Contains(t, back, "The form shows the settings of revision 1 by owner. Save to apply them. Enter the "+
		"secret values again: B.")
	require.Contains(t, back, `value="latest"`)
	refused := s.post("contributor", update, form(t, back)...)
	require.Equal(t, http.StatusBadRequest, refused.status)
	require.Contains(t, html.UnescapeString(refused.body), `Enter a value for the secret key "B".`)
	done := s.post("contributor", update, form(t, back, "environment", `{"A": 1, "B": "new"}`)...)
	require.Equal(t, http.StatusFound, done.status, done.body)
	c, _ := s.Read(id)
	require.Equal(t, "nginx:latest", c.Spec().Image())
	require.Equal(t, http.StatusNotFound, s.get("contributor", update+"?version=9").status)

	require.Equal(t, http.StatusForbidden, s.get("guest", history).status)
	require.NotContains(t, s.get("guest", detail).body, "/history/")
}

// TestAFailureSaysWhatToDo has an app that ends with an error, and one whose image isn't there.
func TestAFailureSaysWhatToDo(t *testing.T) {
	s := newSite(t)
	id := s.Running("App")
	s.print(id, 0, "loading", "no such table: <genes>")
	end := &state.ContainerReported{
		Container: id,
		Node:      managertest.Host,
		DockerID:  managertest.DockerID,
		State:     state.Exited,
		ExitCode:  3,
		Time:      time.Now().UTC(),
	}
	f := s.follow("contributor", "/containers/ajax/events/"+id)
	f.until("state", `"failure":""`)
	s.Do(end)
	f.until("state", "exit code 3")
	body := s.get("contributor", "/containers/detail/"+id).body
	for _, part := range []string{"The app terminated with exit code 3.",
		"loading\nno such table: &lt;genes&gt;</pre>", "Kiosc will retry automatically (5 attempts left).",
		`href="/containers/update/` + id + `#f-command"`} {
		require.Contains(t, body, part)
	}

	missing := s.Container("Missing")
	s.Do(&state.ActionRequested{Container: missing, Action: state.Start, User: "owner", Time: time.Now().UTC()})
	s.Do(&state.ContainerPlaced{Container: missing, Generation: 1, Node: managertest.Host})
	why := state.LogEntry{Level: state.Severe, Process: state.ProcessDocker,
		Text: "there is no image nginx:latest in its registry; check repository and tag"}
	s.Do(&state.ContainerReported{Container: missing, Node: managertest.Host, Generation: 1, Seq: 1, Done: true,
		State: state.Failed, Time: time.Now().UTC(), Lines: []state.LogEntry{why}})
	page := "/containers/detail/" + missing
	require.Contains(t, s.get("contributor", page).body, `#f-repository">Change image</a>`)
	guest := s.get("guest", page).body
	require.Contains(t, guest, "The app failed</h2>\n<p>If the problem persists, contact the project owner, owner.")
	require.NotContains(t, guest, "no image")
}
