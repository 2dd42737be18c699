package released_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/released"
)

// TestReleased_CLIFieldsAndMetrics runs testdata/script.txt against two managers and a Docker host.
func TestReleased_CLIFieldsAndMetrics(t *testing.T) {
	metrics := testbed.FreeAddr(t)
	k, agent := startCluster(t, metrics)
	script, err := os.ReadFile("testdata/script.txt")
	require.NoError(t, err)
	fill := strings.NewReplacer("AGENT", agent, "EXPORT", "../../../manager/service/importer/dump/testdata/export.json",
		"ARCHIVE", "../../../cluster/versionarchive/testdata/format-1.tar.gz", "OUTPUT", t.TempDir()+"/download")
	fields := released.List{}
	for line := range strings.Lines(string(script)) {
		switch line = strings.TrimSpace(line); {
		case line == "" || line[0] == '#':
		case strings.HasSuffix(line, " --json") || line == "audit export":
			addOutput(t, fields, line, run(k, fill.Replace(line)))
		default:
			run(k, fill.Replace(line))
		}
	}
	var scraped released.List
	k.Wait(time.Minute, "the metrics that come from periodic reports", func() bool {
		scraped = scrape(t, metrics)
		return scraped["manager"]["kiosc_settings_differing"] != "" &&
			scraped["manager"]["kiosc_node_figures_timestamp_seconds"] != ""
	})
	released.Check(t, "metrics", scraped)

	secret := run(k, "remote-site add target http://127.0.0.1")
	run(k, "remote-site give target --all")
	t.Setenv("PROJECTROLES_SITE_MODE", "TARGET")
	t.Setenv("KIOSC_UPSTREAM_URL", "http://"+k.Addr)
	t.Setenv("KIOSC_UPSTREAM_ALLOW_PLAIN", "true")
	t.Setenv("KIOSC_UPSTREAM_SECRET", string(bytes.TrimSpace(secret)))
	target := testbed.StartManager(t)
	addOutput(t, fields, "sync run --json", run(target, "sync run --json"))
	addOutput(t, fields, "node rm m2 --json", run(k, "node rm m2 --json"))
	released.Check(t, "cli-fields", fields)
}

// startCluster returns the first manager and the agent's ID. The second manager, m2, has one different setting, because
// a metric exists only in that case.
func startCluster(t *testing.T, metrics string) (k *testbed.Kiosc, agent string) {
	const slow = "KIOSC_RAFT_MULTIPLIER=5" // some metrics are the leader's, which must not change on a busy machine
	address, store := testbed.FreeAddr(t), "KIOSC_STORE="+t.TempDir()
	k = testbed.Start(t, slow, store, "KIOSC_METRICS_LISTEN="+metrics, "KIOSC_CLUSTER_LISTEN="+address,
		"KIOSC_FIGURES_EVERY=1s")
	second := exec.CommandContext(t.Context(), k.Binary, "manager", "--name", "m2", "--data-dir", t.TempDir(),
		"--listen", "127.0.0.1:0", "--cluster-listen", testbed.FreeAddr(t), "--join", address,
		"--token", strings.TrimSpace(k.CLI("join-token", "manager")))
	second.Env = []string{slow, store, "KIOSC_SITE_NAME=Other"}
	require.NoError(t, second.Start())
	t.Cleanup(func() { second.Wait() })
	k.Wait(time.Minute, "two voting managers and a Docker host", func() bool {
		var nodes []struct {
			ID, Role, Health string
			Voter            bool
		}
		require.NoError(t, json.Unmarshal(run(k, "node ls --json"), &nodes))
		voters := 0
		for _, n := range nodes {
			if n.Voter {
				voters++
			} else if n.Role == "agent" && n.Health == "ready" {
				agent = n.ID
			}
		}
		return voters == 2 && agent != ""
	})
	return k, agent
}

// run runs a command as the user admin and returns its standard output.
func run(k *testbed.Kiosc, line string) []byte {
	k.Helper()
	cmd := exec.CommandContext(k.Context(), k.Binary, strings.Fields(line)...)
	cmd.Env = []string{"KIOSC_ADDR=" + k.Addr, "KIOSC_TOKEN=" + k.Token}
	if strings.HasPrefix(line, "import ") { // needs the admin socket
		cmd.Env = []string{"KIOSC_DATA_DIR=" + k.Dir}
	}
	var stderr strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader("a-password\n"), &stderr
	out, err := cmd.Output()
	require.NoError(k, err, "kiosc %s: %s", line, &stderr)
	return out
}

func addOutput(t *testing.T, list released.List, command string, out []byte) {
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var value any
		require.NoError(t, decoder.Decode(&value), "kiosc %s: %s", command, out)
		addValue(list, command, "$", value)
	}
}

// volatile matches fields that depend on timing, the machine or the build. Those of the REST API are in its list.
var volatile = regexp.MustCompile(`\.(lag|warnings|disk_\w+|container_ip|host_port|image_digest|last_used|why_tunnel|` +
	`running_since)$|\.(settings|extra_data)\.|^docker .*\w\[\]|^notice .*\.(container|project)$|` +
	`^version .*\.(commit|date)$`)

func addValue(list released.List, command, at string, value any) {
	if volatile.MatchString(command + " " + at) {
		return
	}
	switch value := value.(type) {
	case map[string]any:
		list.Add(command, at, "object")
		for name, field := range value {
			if uuid.Validate(name) == nil {
				name = "*"
			}
			addValue(list, command, at+"."+name, field)
		}
	case []any:
		list.Add(command, at, "array")
		for _, item := range value {
			addValue(list, command, at+"[]", item)
		}
	case string:
		list.Add(command, at, "string")
	case float64:
		list.Add(command, at, "number")
	case bool:
		list.Add(command, at, "boolean")
	default:
		list.Add(command, at)
	}
}

var label = regexp.MustCompile(`[{,](\w+)="`)

// scrape returns Kiosc's own metrics with their types and labels.
func scrape(t *testing.T, address string) released.List {
	response, err := (&http.Client{Timeout: time.Minute}).Get("http://" + address + "/metrics")
	require.NoError(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	list, metric := released.List{}, ""
	for line := range strings.Lines(string(page)) {
		if strings.HasPrefix(line, "# TYPE kiosc_") {
			words := strings.Fields(line)
			metric = words[2]
			list.Add("manager", metric, words[3])
		} else if strings.HasPrefix(line, "kiosc_") {
			for _, match := range label.FindAllStringSubmatch(line, -1) {
				list.Add("manager", metric, "{"+match[1]+"}")
			}
		}
	}
	return list
}
