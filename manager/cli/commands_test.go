package cli_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"kiosc/agent"
	"kiosc/deploy/testbed"
	"kiosc/manager"
	"kiosc/manager/auth"
	"kiosc/manager/cli"
	"kiosc/manager/client"
	"kiosc/manager/service/people"
	"kiosc/manager/service/timeline"
	"kiosc/manager/settings"
)

// administration are the commands of administrators, in an order in which each can be given, with the event that each
// leaves in the timeline: none for one that only shows something.
var administration = []struct{ command, event string }{
	{"user add ben", "user_create"},
	{"user ls", ""},
	{"user passwd ben", "user_update"},
	{"user logout ben", "user_logout"},
	{"user admin ben", "user_update"},
	{"user no-admin ben", "user_update"},
	{"user deactivate ben", "user_update"},
	{"user activate ben", "user_update"},
	{"user relink ben", "user_relink"},
	{"user bind --all", ""}, // nobody needs a decision
	{"token create --user ben", "token_create"},
	{"token ls --user ben", ""},
	{"token rm {token} --user ben", "token_delete"},
	{"join-token agent", "join_token_read"},
	{"join-token manager --rotate", "join_token_create"},
	{"node ls", ""},
	{"node inspect d1", ""},
	{"node drain d1 --detach", "node_drain"},
	{"node activate d1", "node_activate"},
	{"node label d1 gpu=true", "node_label"},
	{"docker ls", ""},
	{"manager-set demote m2", "manager_demote"},
	{"manager-set promote m2", "manager_promote"},
	{"cluster status", ""},
	{"doctor accept mail-server --reason Unused", "risk_accept"},
	{"doctor reopen mail-server", "risk_reopen"},
	{"cluster reconnect {m2}", "cluster_reconnect"},
	{"cluster rotate-key --overlap 0s", "rotate_key"},
	{"cluster rotate-ca --leave-behind d1", "rotate_leave_behind"},
	{"node rm d1", "node_remove"},
	{"task ls", ""},
	{"task run check", "task_run"},
	{"quota ls", ""},
	{"quota set site --running 5", "quota_set"},
	{"image-allow-list ls", ""},
	{"image-allow-list set --all", "image_allow_list_set"},
	{"data-mount set genomes /srv/genomes", "data_mount_set"},
	{"data-mount ls", ""},
	{"data-mount give genomes --all", "data_mount_give"},
	{"data-mount take genomes --all", "data_mount_take"},
	{"data-mount rm genomes", "data_mount_remove"},
	{"settings ls", ""},
	{"settings get KIOSC_SESSION_IDLE", ""},
	{"settings set KIOSC_SESSION_IDLE=12h", "settings_set"},
	{"settings reset KIOSC_SESSION_IDLE", "settings_set"},
	{"settings network", ""},
	{"settings network --egress none", "network_set"},
	{"notice test", "notice_test"},
	{"announcement add Hello --days 1 --public --mail", "announcement_create"},
	{"announcement ls", ""},
	{"announcement rm Hello", "announcement_delete"},
	{"app stop-all", ""}, // each container has an event of its own
	{"app remove-stopped", ""},
	{"app stop-unused", "task_run"},
	{"remote-site add clinic https://clinic.example.org", "remote_site_create"},
	{"remote-site ls", ""},
	{"remote-site projects clinic", ""},
	{"remote-site give clinic --all", "remote_access_update"},
	{"remote-site rm clinic", "remote_site_delete"},
	{"sync status", ""},
	{"sync release --all", ""}, // there is nothing to release
	{"audit verify", ""},
	{"audit export", "timeline_export"},
	{"backup {file}", "backup_create"},
}

// others are commands, or groups of them, that ask no manager or the one of this machine only, that are for the members
// of projects, or that need an upstream site, a directory, a shared store, a Docker host that answers, or a new cluster.
var others = []string{"login", "logout", "whoami", "logs",
	"agent", "completion", "config", "demo", "dev", "help", "manager", "restore", "static", "version",
	"cluster recover", "volume", "image", "store", "deploy", "operation",
	"project", "member", "file", "template", "link", "registry", "app", "sync run", "sync set", "docker prune",
	"backup verify", "import", "debug", "notice ls", "notice read", "health", "user retire",
	"setup"}

// TestAdministration_LeavesItsEvents gives each command of administrators as a superuser and as nobody special.
func TestAdministration_LeavesItsEvents(t *testing.T) {
	m1, m2, admin := administered(t)
	admin.environment = append(admin.environment, "KIOSC_ADDR="+m1.URL(), "KIOSC_BACKUP_PASSPHRASE="+passphrase)
	as := func(user string) *terminal {
		secret, err := m1.Service().People.CreateTokenOf(t.Context(), auth.Operator(), user,
			people.TokenInput{Name: "test"})
		require.NoError(t, err)
		return &terminal{environment: append(slices.Clone(admin.environment), "KIOSC_TOKEN="+secret)}
	}
	ana, bob := as("ana"), as("bob")
	// Managers report now and then that a token was used.
	events := func(user string) []timeline.Event {
		events, err := m1.Service().Timeline.List(auth.Operator(), "", timeline.Filter{User: user, Limit: 100})
		require.NoError(t, err)
		return slices.DeleteFunc(events, func(e timeline.Event) bool { return e.Name == "token_use" })
	}
	last := func() timeline.Event { return events("")[0] }
	fill := strings.NewReplacer("{m2}", m2.ClusterAddr(), "{file}", filepath.Join(t.TempDir(), "backup"))
	for _, row := range administration {
		line := fill.Replace(row.command)
		if strings.Contains(line, "{token}") {
			tokens, err := m1.Service().People.TokensOf(auth.Operator(), "ben")
			require.NoError(t, err)
			line = strings.ReplaceAll(line, "{token}", tokens[0].ID)
		}
		before := last().Number
		_, stderr, code := ana.run(strings.Fields(line)...)
		require.Equal(t, 1, code, "%s by an ordinary user: %s", line, stderr)
		require.Equal(t, before, last().Number, "%s by an ordinary user left an event", line)

		before = last().Number
		_, stderr, code = bob.run(strings.Fields(line)...)
		require.Zero(t, code, "%s: %s", line, stderr)
		require.NotContains(t, stderr, "Ignored unknown", line)
		events := slices.DeleteFunc(events("bob"), func(e timeline.Event) bool { return e.Number <= before })
		if row.event == "" {
			require.Empty(t, events, line)
			continue
		}
		require.NotEmpty(t, events, "%s left no event", line)
		require.Equal(t, row.event, events[0].Name, line)
		require.Equal(t, "[API]", events[0].Via, line)
	}

	admin.environment = append(admin.environment, "KIOSC_ADDR=")
	_, stderr, code := admin.run("quota", "set", "site", "--running", "6")
	require.Zero(t, code, stderr)
	require.Equal(t, [3]string{"quota_set", "", "[console]"}, [3]string{last().Name, last().User, last().Via})
}

func TestGreeting_NamesTheSourceOfThePassword(t *testing.T) {
	first, later, _ := administered(t)
	var text strings.Builder
	cli.Greet(&text, first, "data", "unix:///docker.sock")
	require.Contains(t, text.String(), "Password: the value of KIOSC_ADMIN_PASSWORD\n")
	require.NotContains(t, text.String(), passphrase)
	cli.Greet(&text, later, "data", "unix:///docker.sock")
	require.Contains(t, text.String(), "Docker:   unix:///docker.sock\n")
	require.Contains(t, text.String(), "Password: unchanged\n")
}

// TestEveryCommandIsInATable finds commands of administrators that nobody gives in a test.
func TestEveryCommandIsInATable(t *testing.T) {
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		path := strings.TrimPrefix(strings.TrimPrefix(cmd.CommandPath(), "kiosc"), " ")
		if slices.Contains(others, path) {
			return
		}
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
		known := slices.ContainsFunc(administration, func(row struct{ command, event string }) bool {
			return row.command == path || strings.HasPrefix(row.command, path+" ")
		})
		require.True(t, known || path == "", "the command %q is in no table", path)
	}
	walk(cli.NewRoot())
}

// administered starts two managers with the superuser bob and the user ana, and a Docker host d1 that is never there.
// Commands at the terminal talk to the first manager's admin socket.
func administered(t *testing.T) (m1, m2 *manager.Manager, admin *terminal) {
	t.Parallel()
	dirs, err := os.MkdirTemp("", "cli") // short, as a socket's path must be
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dirs) })
	// They stop one after the other, the leader first: alone, it would wait for a majority to take its last reports.
	var stops []func()
	t.Cleanup(func() {
		for _, stop := range stops {
			stop()
		}
	})
	start := func(name string, environment ...string) *manager.Manager {
		dir := filepath.Join(dirs, name)
		v := settings.New(settings.Manager)
		v.Use(pflag.NewFlagSet("", pflag.ContinueOnError))
		require.NoError(t, v.Read(append(environment, "KIOSC_NAME="+name, "KIOSC_DATA_DIR="+dir,
			"KIOSC_LISTEN=127.0.0.1:0", "KIOSC_CLUSTER_LISTEN="+testbed.FreeAddr(t), "KIOSC_NODE_GRACE=5s",
			"KIOSC_SHUTDOWN_DELAY=0s", "KIOSC_SHUTDOWN_TIMEOUT=0s")))
		m, err := manager.New(t.Context(), cli.ManagerConfig(v, slog.New(slog.DiscardHandler)))
		require.NoError(t, err)
		ctx, stop := context.WithCancel(context.Background())
		ended := make(chan error, 1)
		go func() { ended <- m.Run(ctx) }()
		stops = append(stops, func() {
			stop()
			require.NoError(t, <-ended)
		})
		if m1 == nil {
			admin = &terminal{environment: []string{"KIOSC_DATA_DIR=" + dir}}
		}
		return m
	}
	m1 = start("m1", "KIOSC_BOOTSTRAP=true", "KIOSC_ADMIN_PASSWORD="+passphrase)
	token, err := m1.Service().Site.JoinToken(t.Context(), auth.Operator(), "manager", false)
	require.NoError(t, err)
	m2 = start("m2", "KIOSC_JOIN="+m1.ClusterAddr(), "KIOSC_JOIN_TOKEN="+token)
	require.Eventually(t, func() bool {
		s, err := m1.Service().Site.ClusterStatus(auth.Operator())
		return err == nil && len(s.Nodes) == 2 && s.Nodes[0].Voter && s.Nodes[1].Voter && s.FeatureLevel > 0
	}, time.Minute, 50*time.Millisecond)
	token, err = m1.AgentToken(t.Context())
	require.NoError(t, err)
	_, err = agent.Join(t.Context(), []string{m1.ClusterAddr()}, token, "d1", t.TempDir())
	require.NoError(t, err)
	for name, superuser := range map[string]bool{"ana": false, "bob": true} {
		_, err := m1.Service().People.CreateUser(t.Context(), auth.Operator(),
			client.AccountInput{Name: name, Superuser: &superuser})
		require.NoError(t, err)
	}
	return m1, m2, admin
}
