package cli_test

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRequests(t *testing.T) {
	const nodes, tokens = "/kioscadmin/api/nodes/", "POST /kioscadmin/api/cluster/join-token/"
	for line, want := range map[string]struct{ request, body string }{
		"cluster status --json":               {"GET /kioscadmin/api/cluster", ""},
		"node ls":                             {"GET /kioscadmin/api/cluster", ""},
		"node inspect host-2":                 {"GET " + nodes + "retrieve/host-2", ""},
		"node inspect a/b":                    {"GET " + nodes + "retrieve/a/b", ""},
		"node activate host-2":                {"POST " + nodes + "activate/host-2", ""},
		"node rm host-2":                      {"DELETE " + nodes + "delete/host-2", ""},
		"manager-set promote host-2":          {"POST " + nodes + "promote/host-2", ""},
		"manager-set demote host-2":           {"POST " + nodes + "demote/host-2", ""},
		"node drain host-2 --detach":          {"POST " + nodes + "drain/host-2", `{"deadline":600}`},
		"node drain h --detach --now":         {"POST " + nodes + "drain/h", `{"deadline":0}`},
		"node drain h --detach --deadline 1h": {"POST " + nodes + "drain/h", `{"deadline":3600}`},
		"node label h gpu=true note=a=b --remove rack --remove row": {"POST " + nodes + "label/h",
			`{"set":{"gpu":"true","note":"a=b"},"remove":["rack","row"]}`},
		"node label h gpu=true":       {"POST " + nodes + "label/h", `{"set":{"gpu":"true"}}`},
		"join-token agent":            {tokens + "agent", `{"rotate":false}`},
		"join-token manager --rotate": {tokens + "manager", `{"rotate":true}`},
	} {
		t.Run(line, func(t *testing.T) {
			f := newFake(t)
			f.answer(want.request, `{"quorum":true,"nodes":[]}`)
			f.ok(strings.Fields(line)...)
			requests := f.requests()
			require.Len(t, requests, 1)
			require.Equal(t, want.request, requests[0].name)
			if want.body == "" {
				require.Empty(t, requests[0].body)
			} else {
				require.JSONEq(t, want.body, requests[0].body)
			}
		})
	}
}

func TestWrongArgumentsAskForNothing(t *testing.T) {
	f := newFake(t)
	for _, args := range [][]string{
		{"join-token", "worker"}, {"join-token"}, {"node", "inspect"}, {"node", "rm", "a", "b"}, {"node", "label", "a"},
		{"node", "label", "a", "gpu"}, {"node", "label", "a", "=true"}, {"node", "drain", "a", "--deadline", "soon"},
		{"backup", "x"},
	} {
		stdout, stderr, code := f.run(args...)
		require.NotZero(t, code, args)
		require.Empty(t, stdout, args)
		require.Regexp(t, `^kiosc: .+\n$`, stderr, args)
	}
	require.Empty(t, f.requests())
}

func TestRefusals(t *testing.T) {
	f := newFake(t)
	f.fallback = refuse(http.StatusConflict, "This can't be done now.")
	for _, args := range [][]string{
		{"cluster", "status"}, {"cluster", "status", "--json"}, {"node", "ls"}, {"node", "inspect", "a"},
		{"node", "drain", "a"}, {"node", "activate", "a"},
		{"node", "rm", "a"}, {"node", "label", "a", "b=c"}, {"manager-set", "promote", "a"},
		{"manager-set", "demote", "a"}, {"join-token", "agent"},
	} {
		stdout, stderr, code := f.run(args...)
		require.Equal(t, 1, code, args)
		require.Empty(t, stdout, args)
		require.Equal(t, "kiosc: This can't be done now.\n", stderr, args)
	}
	f.serve("DELETE /kioscadmin/api/nodes/delete/a", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<html>", http.StatusBadGateway)
	})
	_, stderr, code := f.run("node", "rm", "a")
	require.Equal(t, 1, code)
	require.Equal(t, "kiosc: the manager responded with 502 Bad Gateway\n", stderr)
	f.answer("GET /kioscadmin/api/nodes/retrieve/a", "no JSON")
	_, stderr, code = f.run("node", "inspect", "a")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "reading the manager's response")
}

func TestNoManager(t *testing.T) {
	newFake(t) // for the environment
	dir := t.TempDir()
	stdout, stderr, code := run("node", "ls", "--data-dir", dir)
	require.Equal(t, 1, code)
	require.Empty(t, stdout)
	require.Contains(t, stderr, "cannot connect to a manager in the data directory "+dir)
}

func TestOverTheNetwork(t *testing.T) {
	f := newFake(t)
	server := httptest.NewServer(f)
	defer server.Close()
	f.answer("POST /kioscadmin/api/cluster/join-token/agent", map[string]string{"token": "kioscjoin-1-agent-x"})
	t.Setenv("KIOSC_ADDR", server.URL+"/")
	t.Setenv("KIOSC_TOKEN", "kiosc_secret")
	stdout, stderr, code := run("join-token", "agent", "--data-dir", filepath.Join(f.dir, "nowhere"))
	require.Zero(t, code, stderr)
	require.Equal(t, "kioscjoin-1-agent-x\n", stdout)
	require.Equal(t, []asked{{"POST /kioscadmin/api/cluster/join-token/agent", `{"rotate":false}`,
		"token kiosc_secret"}}, f.requests())
	server.Close()
	_, stderr, code = run("join-token", "agent")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "cannot connect to the manager")
	require.NotContains(t, stderr, "secret")
}
