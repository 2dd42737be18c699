package cli_test

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/cli"
	"kiosc/manager/managertest"
)

// host does for the Docker host what is asked of a container, once, until which the returned function waits.
func (s *testSite) host(container string, to state.State) (done func()) {
	changed, stop := s.Store().Watch(state.TopicContainer(container))
	over := make(chan struct{})
	go func() {
		defer close(over)
		defer stop()
		for patience := time.After(managertest.Patience); ; {
			c, ok := s.Read(container)
			switch {
			case !ok:
				return
			case c.Status().Pending() && to == state.Deleted:
				s.Do(&state.ContainerReported{
					Container:  container,
					Node:       c.Instance.Node,
					Generation: c.Status().Generation,
					Seq:        c.Instance.ReportSeq + 1,
					Done:       true,
					State:      to,
				})
				return
			case c.Status().Pending():
				s.Report(container, to)
				return
			}
			select {
			case <-changed:
			case <-patience:
				return
			}
		}
	}()
	return func() { <-over }
}

func TestContainerList(t *testing.T) {
	s := newSite(t)
	app := s.Running("App")
	other := s.Container("Other")
	list := "APP           UUID      STATUS       NODE      IMAGE\n" +
		"Mice / Other  " + other[:8] + "  not started  -         nginx:latest\n" +
		"Mice / App    " + app[:8] + "  running      docker-1  nginx:latest\n"
	require.Equal(t, list, s.ok("container", "ls"))
	require.Equal(t, list, s.ok("container", "ls", "Mice"))
	require.Equal(t, other+"\n"+app+"\n", s.ok("container", "ls", "-q"))
	var all []map[string]any
	require.NoError(t, json.Unmarshal([]byte(s.ok("container", "ls", "--json")), &all))
	require.Equal(t, "Other", all[0]["title"])
	require.Contains(t, all[0], "max_retries", "the API's JSON has all fields")
	require.Contains(t, s.refused(1, "container", "ls", "Rats"), `project "Rats" not found`)
	s.as("outsider")
	require.Equal(t, "[]\n", s.ok("container", "ls", "--json"))
	require.Contains(t, s.refused(1, "container", "stop", "App"), `app "App" not found`)
}

func TestContainerList_ByLabels(t *testing.T) {
	s := newSite(t)
	for title, labels := range map[string]string{
		"None":  "",
		"Old":   "team=genomics\nstage=old",
		"New":   "team=genomics\nstage=new",
		"Other": "team=imaging",
	} {
		s.ok("container", "create", "Mice", "--title", title, "--repository", "nginx", "--tag", "1",
			"--container-port", "80", "--labels", labels)
	}
	for wanted, titles := range map[string][]string{
		"team=genomics":           {"New", "Old"},
		"team":                    {"New", "Old", "Other"},
		"team=genomics stage=old": {"Old"},
		"team=":                   nil,
		"genomics":                nil,
	} {
		args := []string{"container", "ls", "--json"}
		for label := range strings.FieldsSeq(wanted) {
			args = append(args, "--label", label)
		}
		var found []struct{ Title string }
		require.NoError(t, json.Unmarshal([]byte(s.ok(args...)), &found))
		var got []string
		for _, one := range found {
			got = append(got, one.Title)
		}
		require.ElementsMatch(t, titles, got, wanted)
	}
}

func TestContainerActions(t *testing.T) {
	s := newSite(t)
	app := s.Container("App")
	require.Regexp(t, `Mice / App +\w{8}  starting  -  `, s.ok("container", "start", "App"))
	s.Report(app, state.Running)
	for _, step := range []struct {
		action string
		to     state.State
	}{{"pause", state.Paused}, {"unpause", state.Running}, {"restart", state.Running}, {"update-image", state.Running},
		{"stop", state.Exited}, {"start", state.Running}} {
		done := s.host(app, step.to)
		status := strings.Replace(string(step.to), "exited", "stopped", 1)
		require.Contains(t, s.ok("container", step.action, "Mice/App", "--wait"), "  "+status+"  ", step.action)
		done()
	}
	s.host(app, state.Failed)
	stderr := s.refused(1, "container", "restart", "App", "--wait")
	require.Contains(t, stderr, "kiosc: App: the state is failed instead of running")
	require.Contains(t, stderr, "kiosc app logs "+app)

	s.ok("container", "start", "App")
	other := s.Running("Other")
	stdout, stderr, code := s.run("container", "stop", "Other", "App", "--wait=10ms")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "Other: timed out after 10ms; the action continues in the background")
	require.Contains(t, stdout, other[:8]+"  stopping")
	require.Contains(t, s.refused(1, "container", "pause", "App"), "kiosc: App: ")
	s.refused(2, "container", "start")
}

func TestContainerRemove(t *testing.T) {
	s := newSite(t)
	app := s.Running("App")
	done := s.host(app, state.Deleted)
	require.Empty(t, s.ok("container", "rm", "App", "--wait"))
	done()
	_, there := s.Read(app)
	require.False(t, there)

	app = s.Running("App")
	done = s.host(app, state.Failed)
	require.Contains(t, s.refused(1, "container", "rm", "App", "--wait"), "App: the app could not be removed")
	done()
	s.as("guest")
	require.Contains(t, s.refused(1, "container", "rm", app), "Your role in this project does not allow this action.")
}

func TestContainerLogs(t *testing.T) {
	s := newSite(t)
	app := s.Running("App")
	whole := s.ok("container", "logs", "App")
	require.Contains(t, whole, "(Action) Start")
	require.Regexp(t, `^\[.+ owner\] \(Action\) Start\n$`, s.ok("container", "logs", "App", "-n", "1"))
	only := s.ok("container", "logs", "App", "--source", "action")
	require.Equal(t, 1, strings.Count(only, "\n"), only)
	var line map[string]any
	require.NoError(t, json.Unmarshal([]byte(s.ok("container", "logs", "App", "--source", "action", "--json")), &line))
	require.Contains(t, s.refused(1, "container", "logs", "App", "--level", "loud"), "The level must be")
	s.refused(2, "container", "logs", "App", "--json", "--follow")

	out := &lineWriter{lines: make(chan string, 100)}
	ended := make(chan int, 1)
	go func() {
		ended <- cli.Run([]string{"container", "logs", "App", "--follow", "--tail", "1"}, s.environment, nil, out,
			io.Discard)
	}()
	require.Contains(t, out.next(t), "(Action) Start")
	s.ok("container", "stop", app)
	require.Contains(t, out.next(t), "(Action) Stop")
	s.Report(app, state.Exited)
	s.host(app, state.Deleted)
	s.ok("container", "rm", app, "--wait")
	require.Zero(t, <-ended, "the log ends with the container")
}

// lineWriter hands over what a command prints while it runs.
type lineWriter struct{ lines chan string }

func (w *lineWriter) Write(p []byte) (int, error) {
	w.lines <- string(p)
	return len(p), nil
}

func (w *lineWriter) next(t *testing.T) string {
	select {
	case line := <-w.lines:
		return line
	case <-time.After(managertest.Patience):
		t.Fatal("nothing was printed")
		return ""
	}
}

func TestContainerFields(t *testing.T) {
	s := newSite(t)
	shown := s.ok("container", "create", "Mice", "--title", "App", "--repository", "nginx", "--tag", "1.27",
		"--memory-limit", "2g", "--keep-prefix",
		"--volumes", "a:/a", "--volumes", "b:/b", "--environment", `{"N": 1.50, "A": "x"}`, "-e", "A=y=z",
		"--environment-secret-keys", "A", "--gpus", "all")
	for _, row := range []string{`Status +not started`, `Image +nginx`, `Memory limit +2 GiB`,
		`Keep the path prefix +true`, `Volumes +a:/a b:/b`,
		`Environment variables +\{   "A": "<masked>",   "N": 1.50 \}`, `GPUs +all`} {
		require.Regexp(t, `\n`+row+`\n`, shown)
	}
	require.NotContains(t, shown, "Command", "what is empty is left out")

	shown = s.ok("container", "update", "App", "--keep-prefix=false", "--env", "B=2", "--description", "An app")
	require.NotContains(t, shown, "prefix")
	require.Regexp(t, `"A": "<masked>",   "B": "2",   "N": 1.50`, shown)
	require.Regexp(t, `Description +An app\n`, shown)
	require.NotContains(t, s.ok("container", "update", "App", "--description", "", "--environment", ""), "An app")

	require.Contains(t, s.refused(2, "container", "update", "App", "--memory-limit", "much"),
		"kiosc: --memory-limit: Enter a size such as")
	require.Contains(t, s.refused(2, "container", "update", "App", "--env", "B"), "use KEY=VALUE")
	require.Contains(t, s.refused(2, "container", "update", "App"), "nothing to update; specify at least one field "+
		"flag")
	require.Contains(t, s.refused(1, "container", "update", "App", "--environment", "[1]"), "environment: ")
	require.Contains(t, s.refused(1, "container", "create", "Mice", "--title", "App"),
		"repository: This field is required.")
}

func TestARunningContainerIsUpdated(t *testing.T) {
	s := newSite(t)
	app := s.Running("App")
	done := s.host(app, state.Running)
	require.Regexp(t, `(?s)Status +running\n.*Tag +1.28\n`,
		s.ok("container", "update", "App", "--tag", "1.28", "--wait"))
	done()
}

func TestFieldsFromAFile(t *testing.T) {
	s := newSite(t)
	s.Container("App")
	file := filepath.Join(t.TempDir(), "app.json")
	require.NoError(t, os.WriteFile(file, []byte(s.ok("container", "show", "App", "--json")), 0o600))
	require.Regexp(t, `(?s)Title +Copy\n.*Maximum retries +5\n`,
		s.ok("template", "create", "Mice", "--from", file, "--title", "Copy"))
	require.Regexp(t, `(?s)Title +Made of it\n.*Tag +1\n.*Maximum retries +5\n`,
		s.ok("container", "create", "Mice", "--template", "Mice/Copy", "--title", "Made of it", "--tag", "1", "-e",
			"B=secret"))
	require.Contains(t, s.refused(1, "container", "create", "Mice", "--template", "Other"),
		`template "Other" not found`)
	require.Contains(t, s.refused(1, "container", "create", "Mice", "--from", "nowhere"), "no such file")
}

func TestTemplates(t *testing.T) {
	s := newSite(t)
	s.as("root")
	s.ok("template", "create", "--title", "Jupyter", "--repository", "jupyter/base-notebook")
	s.as("owner")
	s.ok("template", "copy", "Jupyter", "Mice")
	s.ok("template", "update", "Mice/Jupyter (Copy)", "--title", "Ours", "--tag", "2026")
	require.Regexp(t,
		`^TEMPLATE +UUID +IMAGE\nJupyter +\w{8} +jupyter/base-notebook\nMice / Ours +\w{8} +jupyter/base-notebook:2026\n$`, s.ok("template", "ls"))
	require.Regexp(t, `Title +Ours \(Duplicate\)\n`, s.ok("template", "copy", "Ours"))
	require.Regexp(t, `Tag +2026\n`, s.ok("template", "show", "Ours"))
	require.Empty(t, s.ok("template", "rm", "Ours"))
	require.Contains(t, s.refused(1, "template", "rm", "Jupyter"), "kiosc: ")
	require.NotContains(t, s.ok("template", "ls", "--json"), `"Ours"`)
}

func TestContainerInstances(t *testing.T) {
	s := newSite(t)
	app := s.Container("Notebook")
	require.Equal(t, "UUID  STATUS  NODE  OWNER  VISITORS\n", s.ok("container", "instances", "Notebook"))
	c, _ := s.Read(app)
	c.Spec().Instances = spec.PerUser
	s.Do(&state.ContainerUpdated{Container: app, Spec: *c.Spec(), Secrets: c.Container.Secrets,
		Seen: c.Container.ModifiedAt, Time: time.Now()})
	own := s.Do(&state.InstanceWanted{Container: app, ID: "0b4cb5d2-6f0e-4d4f-9d6e-0f0a3c1b7a55", User: s.Users["guest"],
		UserName: "guest", Time: time.Now().UTC()}).(state.Instance)
	require.Equal(t, "UUID                                  STATUS    NODE  OWNER  VISITORS\n"+
		own.ID+"  starting  -     guest  1\n", s.ok("container", "instances", "Notebook"))
	require.Contains(t, s.ok("container", "logs", own.ID), "(Action) Start")
	require.Contains(t, s.ok("container", "logs", "Notebook", "--tail", "5"), "(Action) of guest | Start")
	s.ok("container", "rm", own.ID)
	require.Equal(t, "UUID  STATUS  NODE  OWNER  VISITORS\n", s.ok("container", "instances", "Notebook"))
}

func TestContainerHistory(t *testing.T) {
	s := newSite(t)
	s.Container("App")
	s.as("owner")
	s.ok("container", "update", "App", "--tag", "2")
	const date = `\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \S+`
	require.Regexp(t, `^REVISION +DATE +USER +CHANGED +IMAGE +MESSAGE\n2 +`+date+` +owner +tag +nginx:\S+ +-\n1 +`+
		date+` +owner +- +nginx:latest +-\n$`,
		s.ok("container", "history", "App"))
	require.Regexp(t, `Tag +latest\n`, s.ok("container", "history", "App", "--version", "1"))
	require.Regexp(t, `Tag +latest\n`, s.ok("app", "history", "App", "--revision", "1"))
	for _, flag := range []string{"--revision", "--version"} {
		s.refused(2, "app", "history", "App", flag, "1", "--quiet")
	}
	require.Contains(t, s.refused(1, "container", "history", "App", "--version", "7"), "revision 7 of App not found")
}
