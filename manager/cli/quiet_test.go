package cli_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/cli"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
)

// only returns the single line that a command prints.
func (s *testSite) only(args ...string) string {
	s.T.Helper()
	lines := slices.Collect(strings.Lines(s.ok(args...)))
	require.Len(s.T, lines, 1, "%q", args)
	return strings.TrimSpace(lines[0])
}

func TestQuiet_ExistsOnEveryListingAndCreatingCommand(t *testing.T) {
	t.Parallel()
	// These produce a file, a report or passwords, or fill an object that the user has named.
	exempt := []string{"kiosc debug bundle", "kiosc import", "kiosc store repositories", "kiosc store copy",
		"kiosc volume import"}
	verb := regexp.MustCompile(`^(List|Create|Add|Copy|Upload|Publish|Deploy|Import|Take) `)
	for _, cmd := range allCommands(cli.NewRoot()) {
		named := slices.Contains([]string{"ls", "create", "add"}, cmd.Name())
		if cmd.Runnable() && (named || verb.MatchString(cmd.Short)) && !slices.Contains(exempt, cmd.CommandPath()) {
			assert.NotNil(t, cmd.Flags().Lookup("quiet"), "add %s to quietOutputs", cmd.CommandPath())
		}
	}
}

func TestQuiet_PrintsOnlyIdentifiers(t *testing.T) {
	s := newSiteAlone(t)
	s.as("root")
	s.SetHealth(managertest.Host, state.Ready)
	s.stdin = "password\n"
	tested := make(map[string]bool)
	quiet := func(args ...string) []string {
		t.Helper()
		cmd, _, err := cli.NewRoot().Find(args)
		require.NoError(t, err)
		tested[cmd.CommandPath()] = true
		return append(args, "--quiet")
	}
	// created checks that a list has what the creating command has printed.
	created := func(create []string, list, pattern string) string {
		t.Helper()
		id := s.only(quiet(create...)...)
		require.Regexp(t, "^"+pattern+"$", id, create)
		require.Contains(t, strings.Split(s.ok(quiet(words(list)...)...), "\n"), id, list)
		return id
	}
	const uuid = "[0-9a-f-]{36}"
	project := created(words("project create Rats"), "project ls", uuid)
	created(words("announcement add Hello"), "announcement ls", uuid)
	created(words("data-mount set genomes /srv/genomes"), "data-mount ls", "genomes")
	s.ok(words("project invite Rats ben@example.org guest")...)
	require.Regexp(t, uuid, s.only(quiet(words("project invitations Rats")...)...))
	created(words("member add Rats guest guest"), "member ls Rats", "guest")
	created(words("registry set Rats registry.example.org robot"), "registry ls Rats", "registry.example.org")
	created(words("file mkdir Rats tables"), "file ls Rats", uuid)
	created([]string{"file", "put", "Rats", s.imageFile([]byte("text"))}, "file ls Rats", uuid)
	template := created(words("template create Rats --title Base --repository nginx"), "template ls", uuid)
	created([]string{"template", "copy", template}, "template ls", uuid)
	created(pushing(borrowed)(s), "image ls Mice", borrowed.ID())
	app := created(words(createBorrowed+" --replicas 1"), "container ls", uuid)
	s.startWith(app, borrowed.ID(), "")
	created(words("container publish App v1"), "container versions App", uuid)
	created(importing(nil)(s), "container versions --project Mice", uuid)
	created(deploying("", "--title", "Code")(s), "container ls Mice", uuid)
	require.Empty(t, s.ok(quiet(words("container packages App")...)...), "the app has no packages")
	s.ok(words("image-allow-list set nginx")...)
	s.hosts.Put(managertest.Host, s.Volume("data"), []byte("files"))
	created(words("volume put Mice data - notes"), "volume files Mice data", "notes")
	for _, c := range [][2]string{
		{"container history App", "1"},
		{"container instances App", uuid},
		{"image-allow-list ls", "nginx"},
		{"link create App Review", `http\S+`},
		{"link ls App", uuid},
		{"operation ls --all", uuid},
		{"quota ls", project},
		{"remote-site add clinic https://clinic.example.org", `\S+`},
		{"remote-site ls", uuid},
		{"remote-site projects clinic", project},
		{"token create --user guest", `kiosc_\S+`},
		{"token ls --user guest", `\S+`},
		{"user add ana", `\S+`},
		{"user ls", "ana"},
		{"volume ls Mice", "data"},
		{"volume snapshot Mice data", `\S+`},
	} {
		out := s.ok(quiet(words(c[0])...)...)
		assert.Regexp(t, "(?m)^"+c[1]+"$", out, c[0])
		assert.NotContains(t, out, " ", c[0])
	}

	f := newFake(t) // the test's site lacks these services
	f.answer("GET /kioscadmin/api/tasks/list", []client.TaskStatus{{Name: "check"}, {Name: "sync"}})
	f.answer("GET /kioscadmin/api/cluster", client.ClusterStatus{Nodes: []client.NodeStatus{{ID: "n1"}}})
	f.answer("GET /containers/api/docker", []client.DockerHost{{Images: []client.DockerImage{{ID: "sha256:1"}}}, {}})
	f.answer("GET /kioscadmin/api/settings/list", []client.Setting{{Variable: "KIOSC_SITE_NAME", Title: "Name"}})
	f.answer("GET /containers/api/public-versions", []client.PublicAccess{{Version: "v"}})
	f.answer("GET /notices/api/list", []client.Notification{{ID: "notice"}})
	for command, want := range map[string]string{
		"task ls":                   "check\nsync\n",
		"node ls":                   "n1\n",
		"docker ls":                 "sha256:1\n",
		"settings ls":               "KIOSC_SITE_NAME\n",
		"container public-versions": "v\n",
		"notice ls":                 "notice\n",
	} {
		out, _ := f.ok(quiet(words(command)...)...)
		assert.Equal(t, want, out)
	}

	s.refused(2, "project", "ls", "--quiet", "--json")
	s.refused(2, "container", "publish", "App", "v2", "--quiet", "--dry-run")
	stdout, stderr, code := s.run("project", "create", "Rats", "-q")
	require.Equal(t, []any{"", 1}, []any{stdout, code}, stderr)
	for _, cmd := range allCommands(cli.NewRoot()) {
		if cmd.Flags().Lookup("quiet") != nil {
			assert.True(t, tested[cmd.CommandPath()], "%s --quiet is not tested", cmd.CommandPath())
		}
	}
}
