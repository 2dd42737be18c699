package cli_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestTasksInATable(t *testing.T) {
	f := newFake(t)
	at := time.Now().Add(-3 * time.Minute)
	f.answer("GET /kioscadmin/api/tasks/list", []client.TaskStatus{
		{
			Name:     "check",
			Schedule: "30s",
			Last:     &client.TaskRun{At: at, Duration: 12 * time.Millisecond, Summary: "3 of 3\x1b[1m"},
		},
		{Name: "sync", Schedule: "off"},
		{Name: "orphans", Schedule: "1h", Last: &client.TaskRun{At: at, Duration: 90 * time.Second,
			Error: "It broke."}}})
	stdout, _ := f.ok("task", "ls")
	require.Equal(t, "NAME     SCHEDULE  LAST RUN  TOOK        RESULT             NEXT RUN\n"+
		"check    30s       3m ago    12 ms       3 of 3 [1m         -\n"+
		"sync     off       never     -           -                  -\n"+
		"orphans  1h        3m ago    1 min 30 s  FAILED: It broke.  -\n", stdout)
	stdout, _ = f.ok("task", "ls", "--json")
	require.Contains(t, stdout, `"name": "orphans"`)
}

func TestRunningATask(t *testing.T) {
	f := newFake(t)
	f.answer("POST /kioscadmin/api/tasks/run/check", client.TaskStatus{
		Name: "check",
		Last: &client.TaskRun{Duration: time.Second, Summary: "3 of 3 Docker hosts"},
	})
	stdout, _ := f.ok("task", "run", "check")
	require.Equal(t, "3 of 3 Docker hosts (1 s)\n", stdout)

	f.answer("POST /kioscadmin/api/tasks/run/check", client.TaskStatus{
		Name: "check",
		Last: &client.TaskRun{Error: "It broke."},
	})
	_, stderr, code := f.run("task", "run", "check")
	require.Equal(t, 1, code)
	require.Equal(t, "kiosc: It broke.\n", stderr)
	stdout, _, code = f.run("task", "run", "check", "--json")
	require.Equal(t, 1, code, "a script sees the failure, too")
	require.Contains(t, stdout, `"error": "It broke."`)

	f.answer("POST /kioscadmin/api/tasks/run/check", client.TaskStatus{Name: "check"})
	_, stderr = f.ok("task", "run", "check")
	require.Contains(t, stderr, "still running")
}

func TestQuotasOnTheCommandLine(t *testing.T) {
	s := newSite(t)
	s.as("root")
	set := s.ok("quota", "set", "Mice", "--running", "10", "--cpus", "2.5", "--memory", "8g")
	require.Equal(t, "PROJECT  UUID                                  RUNNING  CPUS      MEMORY        SMALL FILES"+
		"  IMAGES  EACH VOLUME  EACH LAYER\n"+
		"Mice     "+s.Project+"  0 of 10  0 of 2.5  0 B of 8 GiB  0 B          0 B     -            -\n", set)
	require.Contains(t, s.ok("quota", "set", "Mice", "--volume-default", "1g", "--volume-max", "2g"), "1 GiB, max. 2 GiB")
	require.Contains(t, s.refused(2, "quota", "set", "Mice", "--layer-max", "big"), "--layer-max: Enter a size")
	require.Contains(t, s.ok("quota", "set", "Mice", "--memory", "none"), "  0 of 10  0 of 2.5  0 B     0 B  ")
	require.Contains(t, s.ok("quota", "set", "Mice", "--cpu-default", "0.5"), "0 of 2.5, default 0.5")
	require.Contains(t, s.refused(1, "quota", "set", "Mice", "--memory-default", "1m"), "at least 6 MiB")
	require.Contains(t, s.ok("quota", "set", "site", "--files", "100m"), "0 B of 100 MiB")
	require.Regexp(t, `^PROJECT .+\nWhole site  - .+ 0 B of 100 MiB +0 B +- +-\nMice  .+ 0 of 10 `, s.ok("quota", "ls"))
	require.Contains(t, s.ok("quota", "ls", "--json"), `"title": "Whole site"`)
	require.Contains(t, s.refused(2, "quota", "set", "Mice"), "at least one of the flags")
	require.Contains(t, s.refused(2, "quota", "set", "Mice", "--running", "many"), "Enter a whole number, or none.")
	s.as("owner")
	require.Contains(t, s.refused(1, "quota", "set", "Mice", "--running", "99"), "Only administrators can do this")
}

func TestSweepingContainers(t *testing.T) {
	f := newFake(t)
	f.answer("POST /kioscadmin/api/containers/remove-stopped",
		[]client.CleanupResult{{ID: "c-1", Title: "App", Project: "Mice", State: "exited"}},
		[]client.CleanupResult{{ID: "c-1", Title: "App", Project: "Mice", State: "exited", Done: true},
			{ID: "c-2", Title: "Other", Project: "Mice", State: "exited", Detail: "Too many."}},
		[]client.CleanupResult{})
	stdout, _ := f.ok("container", "remove-stopped")
	require.Equal(t, "PROJECT  TITLE  UUID  STATE   RESULT\nMice     App    c-1   exited  would be removed\n", stdout)
	stdout, stderr, code := f.run("container", "remove_stopped", "--remove")
	require.Equal(t, 1, code)
	require.Equal(t, "PROJECT  TITLE  UUID  STATE   RESULT\nMice     App    c-1   exited  removed\nMice     Other  "+
		"c-2   exited  NOT REMOVED: Too many.\n", stdout)
	require.Equal(t, "kiosc: 1 of 2 apps failed or are still pending; run the command again to retry\n", stderr)
	stdout, _ = f.ok("container", "remove-stopped", "--remove")
	require.Equal(t, "No stopped apps to remove.\n", stdout)
	require.JSONEq(t, `{"remove":false}`, f.requests()[0].body)
	require.JSONEq(t, `{"remove":true}`, f.requests()[1].body)

	f.answer("POST /kioscadmin/api/containers/stop-all", []client.CleanupResult{{
		ID:      "c-1",
		Title:   "App",
		Project: "Mice",
		State:   "running",
		Done:    true,
	}})
	stdout, _ = f.ok("container", "stop_all", "--json")
	require.Equal(t, `[
  {
    "sodar_uuid": "c-1",
    "title": "App",
    "project": "Mice",
    "state": "running",
    "done": true,
    "detail": ""
  }
]
`, stdout)
	away := client.CleanupResult{
		ID:      "c-1",
		Title:   "App",
		Project: "Mice",
		State:   "running",
		Detail:  "The action is still in progress. Waiting for its Docker host. d1 is not connected.",
	}
	f.answer("POST /kioscadmin/api/containers/stop-all", []client.CleanupResult{away})
	stdout, _, code = f.run("container", "stop-all", "--json")
	require.Equal(t, 1, code)
	require.True(t, json.Valid([]byte(stdout)))
	stdout, _, code = f.run("container", "stop-all")
	require.Equal(t, 1, code)
	require.Contains(t, stdout, "running  NOT STOPPED: "+away.Detail+"\n")
	_, _, code = f.run("container", "stop-all", "--remove")
	require.Equal(t, 2, code, "it has no such flag")
	f.answer("POST /kioscadmin/api/tasks/run/stop-inactive",
		client.TaskStatus{Name: "stop-inactive",
			Last: &client.TaskRun{Summary: "3 running containers, 1 stopped (App)"}})
	f.ok("container", "stop_unused")
	stdout, _ = f.ok("container", "stop-unused")
	require.Contains(t, stdout, "1 stopped (App)")
}

func TestTheImageAllowListOnTheCommandLine(t *testing.T) {
	f := newFake(t)
	f.answer("GET /containers/api/image-allow-list", client.ImageAllowList{},
		client.ImageAllowList{
			Patterns: []string{"rocker/*", "nginx:1.*"},
			NotAllowed: []client.DisallowedContainer{{
				ID:           "c-1",
				Title:        "App",
				ProjectTitle: "Mice",
				Image:        "alpine:3",
				State:        "running",
			}},
		})
	stdout, _ := f.ok("image-allow-list", "ls")
	require.Equal(t, "All images are allowed.\n", stdout)
	stdout, _ = f.ok("image-allow-list", "ls")
	require.Equal(t, "PATTERN\nrocker/*\nnginx:1.*\n\nNo longer allowed:\nPROJECT  TITLE  UUID  IMAGE     "+
		"STATE\nMice     App    c-1   alpine:3  running\n", stdout)

	f.answer("PUT /containers/api/image-allow-list", client.ImageAllowList{Patterns: []string{"nginx"}},
		client.ImageAllowList{})
	stdout, _ = f.ok("image-allow-list", "set", "nginx")
	require.Equal(t, "PATTERN\nnginx\n", stdout)
	f.ok("image-allow-list", "set", "--all")
	require.JSONEq(t, `{"patterns":["nginx"]}`, f.requests()[2].body)
	require.JSONEq(t, `{"patterns":[]}`, f.requests()[3].body)
	for _, args := range [][]string{{"set"}, {"set", "nginx", "--all"}} {
		_, stderr, code := f.run(append([]string{"image-allow-list"}, args...)...)
		require.Equal(t, 2, code)
		require.Contains(t, stderr, "specify either patterns or --all")
	}
}
