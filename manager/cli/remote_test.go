package cli_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestSyncingWithTheUpstreamSite(t *testing.T) {
	f := newFake(t)
	f.answer("POST /kioscadmin/api/upstream/sync", client.TaskStatus{
		Name: "upstream-sync",
		Last: &client.TaskRun{Duration: time.Second, Summary: "users: 1 created"},
	})
	stdout, _ := f.ok("sync", "run")
	require.Equal(t, "users: 1 created (1 s)\n", stdout)
	f.answer("POST /kioscadmin/api/upstream/sync", client.TaskStatus{
		Last: &client.TaskRun{Error: "The upstream site does not answer."},
	})
	_, stderr, code := f.run("sync", "run")
	require.Equal(t, 1, code)
	require.Equal(t, "kiosc: The upstream site does not answer.\n", stderr)

	f.answer("GET /kioscadmin/api/upstream", client.Upstream{
		Target:   true,
		Enabled:  true,
		Interval: 5 * time.Minute,
		Name:     "SODAR",
		URL:      "https://sodar.example.org",
		Projects: 2,
		Result: &client.UpstreamResult{
			Skipped: 3,
			Skips:   []client.UpstreamSkip{{Kind: "user", Name: "ana\x1b[1m", Reason: "No."}},
		},
	})
	stdout, _ = f.ok("sync", "status")
	require.Equal(t, "Site mode      TARGET\nUpstream site  SODAR https://sodar.example.org\nSyncs          every "+
		"5m0s\n"+
		"Synced         projects: 2, categories: 0, users: 0\nSkipped        user ana [1m: No.\n               and 2 "+
		"more\n", stdout)

	f.answer("POST /kioscadmin/api/upstream/release", client.UpstreamTally{Projects: client.UpstreamCounts{Changed: 2}})
	stdout, _ = f.ok("sync", "release", "Lab / Mice", "Lab / Rats")
	require.Equal(t, "released projects and categories: 2, users: 0\n", stdout)
	for _, args := range [][]string{{"sync", "release"}, {"sync", "release", "--all", "Lab"}} {
		_, stderr, code := f.run(args...)
		require.Equal(t, 2, code)
		require.Contains(t, stderr, "specify projects or --all")
	}
}

func TestTargetSites(t *testing.T) {
	f := newFake(t)
	f.answer("POST /kioscadmin/api/remote-sites/create", client.RemoteSite{Name: "clinic", Secret: "the-secret"})
	stdout, _ := f.ok("remote-site", "add", "clinic", "https://clinic.example.org", "--all")
	require.Equal(t, "the-secret\n", stdout)
	require.JSONEq(t, `{"name":"clinic","url":"https://clinic.example.org","all":true}`, f.requests()[0].body)
	f.answer("GET /kioscadmin/api/remote-sites/list", []client.RemoteSite{{
		Name:    "clinic",
		ID:      "0123456789",
		URL:     "u",
		Given:   3,
		Revoked: 1,
	}})
	stdout, _ = f.ok("remote-site", "ls")
	require.Contains(t, stdout, "clinic  01234567  u    no   3         1")
	f.answer("GET /kioscadmin/api/remote-sites/retrieve/clinic",
		map[string][]client.RemoteProject{"projects": {{
			ID:        "i",
			FullTitle: "Lab / Mice",
			Level:     "READ_ROLES",
		}}})
	stdout, _ = f.ok("remote-site", "projects", "clinic")
	require.Contains(t, stdout, "Lab / Mice  i   READ_ROLES")
	f.answer("POST /kioscadmin/api/remote-sites/give/clinic", client.RemoteSite{Name: "clinic", Given: 1})
	f.ok("remote-site", "give", "clinic", "Lab / Mice", "--level", "revoked")
	asked := f.requests()
	require.JSONEq(t, `{"projects":["Lab / Mice"],"level":"REVOKED"}`, asked[len(asked)-1].body)
	f.ok("remote-site", "give", "clinic", "--all=false")
	asked = f.requests()
	require.JSONEq(t, `{"projects":[],"level":"READ_ROLES","all":false}`, asked[len(asked)-1].body)
	for want, args := range map[string][]string{"use read-roles, revoked or none": {"clinic", "p", "--level", "king"},
		"specify projects": {"clinic"}} {
		_, stderr, code := f.run(append([]string{"remote-site", "give"}, args...)...)
		require.Equal(t, 2, code)
		require.Contains(t, stderr, want)
	}
	f.answer("DELETE /kioscadmin/api/remote-sites/delete/clinic", struct{}{})
	f.ok("remote-site", "rm", "clinic")
}
