package manager_test

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager"
)

// metrics is what the manager tells Prometheus.
func (n *node) metrics() string {
	n.Helper()
	answer, err := http.Get("http://" + n.m.MetricsAddr() + "/metrics")
	require.NoError(n, err)
	defer answer.Body.Close()
	require.Equal(n, http.StatusOK, answer.StatusCode)
	body, err := io.ReadAll(answer.Body)
	require.NoError(n, err)
	return string(body)
}

func withMetrics(cfg *manager.Config) { cfg.MetricsListen = "127.0.0.1:0" }

func TestMetrics(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t, withMetrics)
	n.host(&simhost.Host{
		Name:    "d1",
		Ordered: func(*wire.Order) {},
		Disk:    func() wire.DiskSpace { return wire.DiskSpace{Free: 1 << 40, Total: 2 << 40} },
		Usage:   func() []wire.UsageSample { return nil },
	})
	token := n.token()
	id := n.started(token)
	require.Equal(t, http.StatusBadGateway, n.try(token, http.MethodGet, "/containers/proxy/"+id+"/"),
		"the simulated host has no apps")
	_, err := http.Post("http://"+n.m.Addr()+"/login/", "application/x-www-form-urlencoded",
		bytes.NewReader([]byte("username=admin&password=wrong")))
	require.NoError(t, err)

	require.Eventually(t, func() bool { return strings.Contains(n.metrics(), `kiosc_containers{state="running"} 1`) },
		soon, 200*time.Millisecond)
	all := n.metrics()
	for _, line := range []string{`kiosc_build_info{version="test"} 1`, `kiosc_raft_leading 1`,
		`kiosc_agent_sessions 1`,
		`kiosc_nodes{availability="active",health="ready"} 1`, `kiosc_actions_pending 0`,
		`kiosc_login_attempts_total{result="wrong"} 1`,
		`kiosc_http_requests_total{code="502",kind="app"} 1`, `kiosc_proxy_streams 0`,
		`kiosc_actions_total{action="start",result="done"} 1`, `kiosc_containers_unplaced{reason="memory"} 0`,
		`kiosc_node_active_containers{node="d1"} 1`,
		`kiosc_raft_proposal_seconds_count{result="applied"}`,
		"kiosc_log_lines_stored_total 0", "kiosc_warnings 0", "kiosc_ready 1", "kiosc_stale 0", "go_goroutines ",
		"process_open_fds "} {
		require.Contains(t, all, "\n"+line)
	}
	require.NotContains(t, all, id, "nothing is told of single containers")
	require.Contains(t, all, "\nkiosc_backup_last_timestamp_seconds 0\n")
	require.NoError(t, n.ask("POST /kioscadmin/api/backup", map[string]string{"passphrase": passphrase}, new([]byte)))
	require.Regexp(t, `\nkiosc_backup_last_timestamp_seconds 1\.[0-9]+e\+09\n`, n.metrics())
	require.NotEqual(t, http.StatusOK, n.try(token, http.MethodGet, "/metrics"), "not on the web port")
	answer, err := http.Post("http://"+n.m.MetricsAddr()+"/metrics", "", nil)
	require.NoError(t, err)
	answer.Body.Close()
	require.Equal(t, http.StatusMethodNotAllowed, answer.StatusCode)
	n.hasDocumentedMetrics()
}

// metricName finds them in whatever uses metrics.
var metricName = regexp.MustCompile(`\bkiosc_[a-z_]+[a-z]`)

// metricsIn are the names of the metrics in a file.
func metricsIn(t testing.TB, file string) map[string]bool {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	names := make(map[string]bool)
	for _, name := range metricName.FindAllString(string(text), -1) {
		names[strings.TrimSuffix(strings.TrimSuffix(name, "_bucket"), "_count")] = true // of histograms
	}
	require.Greater(t, len(names), 20, file)
	return names
}

// hasDocumentedMetrics compares what this manager tells with what documentation, alerts and dashboard name.
func (n *node) hasDocumentedMetrics() {
	n.Helper()
	documented := metricsIn(n, "../docs/monitoring.md")
	wanted := maps.Clone(documented)
	maps.Copy(wanted, metricsIn(n, "../deploy/monitoring/alerts.yml"))
	maps.Copy(wanted, metricsIn(n, "../deploy/monitoring/dashboard.json"))
	delete(wanted, "kiosc_settings_differing") // it is there where something is wrong
	delete(wanted, "kiosc_timing")             // a cookie
	delete(wanted, "kiosc_disk_usage_bytes")   // these need a Docker host; see TestDiskLimits_FullDisk
	delete(wanted, "kiosc_disk_over_limit")
	n.run("check") // for those of tasks
	var missing []string
	complete := func() bool {
		told := make(map[string]bool)
		for line := range strings.Lines(n.metrics()) {
			if fields := strings.Fields(line); fields[1] == "TYPE" && strings.HasPrefix(fields[2], "kiosc_") {
				told[fields[2]] = true
				require.True(n, documented[fields[2]], "docs/monitoring.md lacks %s", fields[2])
			}
		}
		missing = nil
		for name := range wanted {
			if !told[name] {
				missing = append(missing, name)
			}
		}
		return len(missing) == 0
	}
	assert.Eventually(n, complete, soon, 200*time.Millisecond)
	require.Empty(n, missing, "not told of")
}
