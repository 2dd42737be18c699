//go:build e2e

// Package volumes_test measures the move of a volume between two real Docker hosts, beside tar over TLS. It needs root:
//
//	KIOSC_BENCH_GIB=1 go test -tags e2e -run '^$' -bench Move -benchtime 3x -timeout 30m ./deploy/testbed/bench/volumes
package volumes_test

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/agent/volumefs"
	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

const (
	filesPerGiB = 10_000
	fileSize    = (1 << 30) / filesPerGiB
	perDir      = 100 // one of them changes
	patience    = 5 * time.Minute
)

type bench struct {
	*testing.B
	cluster *testbed.Cluster
	app     string
	files   int
	samples map[string][]float64
}

// BenchmarkMove reports medians. CPU times are those of the whole machine.
func BenchmarkMove(b *testing.B) {
	gib, err := strconv.ParseFloat(cmp.Or(os.Getenv("KIOSC_BENCH_GIB"), "1"), 64)
	require.NoError(b, err)
	c := testbed.StartCluster(b, testbed.Options{
		Managers: 1,
		Agents:   2,
		Engines:  []testbed.Engine{cmp.Or(testbed.Engine(os.Getenv("KIOSC_BENCH_ENGINE")), testbed.Classic)},
	})
	c.Machines.Image("appender:1", "kiosc/deploy/testbed/apps/appender")
	m := &bench{B: b, cluster: c, files: int(gib * filesPerGiB), samples: make(map[string][]float64)}
	m.app = c.Create("Appender", map[string]any{
		"repository": "appender",
		"volumes":    map[string]string{"data": "/data"},
	})
	c.Act("start", m.app)
	c.WaitState(patience, m.app, "running")
	nodes := map[string]*testbed.Node{"manager": c.Manager(1).Node, "d1": c.Agent(1).Node, "d2": c.Agent(2).Node}
	before := make(map[string]float64)
	for name, node := range nodes {
		before[name] = m.memory(node, "VmRSS:")
		// This resets the peak.
		require.NoError(b, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", node.PID()), []byte("5"), 0))
	}
	m.move() // builds the helper images
	m.fill()
	for b.Loop() {
		m.tarOverTLS()
		m.add("s/restart", m.downtime(func() { c.CLI("container", "restart", m.app, "--wait") }, func() {}))
		m.timedMove()
	}
	for name, node := range nodes {
		b.ReportMetric(m.memory(node, "VmHWM:")-before[name], "MiB-growth/"+name)
	}
	for unit := range m.samples {
		b.ReportMetric(m.median(unit), unit)
	}
	b.ReportMetric(m.median("s/move")/m.median("s/tar"), "move/tar")
	b.ReportMetric(m.median("s/move")/m.median("s/tar+sync"), "move/tar+sync")
	b.ReportMetric(m.median("s/tar")/4+m.median("s/restart"), "s/downtime-target")
	b.ReportMetric(0, "ns/op")
}

func (m *bench) add(unit string, d time.Duration) {
	m.samples[unit] = append(m.samples[unit], d.Seconds())
}

func (m *bench) median(unit string) float64 {
	return slices.Sorted(slices.Values(m.samples[unit]))[len(m.samples[unit])/2]
}

func (m *bench) memory(node *testbed.Node, field string) (mib float64) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", node.PID()))
	require.NoError(m, err)
	_, value, _ := strings.Cut(string(status), field)
	_, err = fmt.Sscan(value, &mib)
	require.NoError(m, err)
	return mib / 1024
}

func (m *bench) cpu() time.Duration {
	stat, err := os.ReadFile("/proc/stat")
	require.NoError(m, err)
	var user, nice, system, idle, wait, irq, softIRQ time.Duration
	_, err = fmt.Sscanf(string(stat), "cpu %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &wait, &irq, &softIRQ)
	require.NoError(m, err)
	return (user + nice + system + irq + softIRQ) * 10 * time.Millisecond
}

// volume waits until there is one copy, and returns its directory.
func (m *bench) volume() string {
	var found []string
	m.cluster.Wait(patience, "the old copy is removed", func() bool {
		found = nil
		for _, host := range []string{"d1", "d2"} {
			found = append(found, strings.Fields(m.cluster.Machines.Docker(host, "volume", "ls", "--format",
				"{{.Mountpoint}}"))...)
		}
		return len(found) == 1
	})
	return found[0]
}

func file(dir string, i int) string { return fmt.Sprintf("%s/%d/%d", dir, i/perDir, i%perDir) }

func (m *bench) fill() {
	dir, content, random := m.volume(), make([]byte, fileSize), rand.NewChaCha8([32]byte{})
	for i := range m.files {
		random.Read(content)
		require.NoError(m, os.MkdirAll(filepath.Dir(file(dir, i)), 0o755))
		require.NoError(m, os.WriteFile(file(dir, i), content, 0o644))
	}
	syscall.Sync()
}

func (m *bench) tarOverTLS() {
	source, target := m.volume(), m.TempDir()
	defer os.RemoveAll(target)
	server := httptest.NewTLSServer(nil) // for its certificate
	server.Close()
	l, err := tls.Listen("tcp", "127.0.0.1:0", server.TLS)
	require.NoError(m, err)
	defer l.Close()
	syscall.Sync()
	began, cpu := time.Now(), m.cpu()
	extracted := make(chan error, 1)
	go func() {
		conn, err := l.Accept()
		if err == nil {
			defer conn.Close()
			extract := exec.Command("tar", "-xpf", "-", "-C", target)
			extract.Stdin = conn
			err = extract.Run()
		}
		extracted <- err
	}()
	conn, err := tls.Dial("tcp", l.Addr().String(), server.Client().Transport.(*http.Transport).TLSClientConfig)
	require.NoError(m, err)
	defer conn.Close()
	create := exec.Command("tar", "-cf", "-", "-C", source, ".")
	create.Stdout = struct{ io.Writer }{conn}
	require.NoError(m, errors.Join(create.Run(), conn.CloseWrite(), <-extracted))
	m.add("s/tar", time.Since(began))
	require.NoError(m, exec.Command("sync", "-f", target).Run()) // as a move does
	m.add("s/tar+sync", time.Since(began))
	m.add("cpu-s/tar+sync", m.cpu()-cpu)
}

func (m *bench) move() {
	manager := m.cluster.Manager(1)
	volume := manager.Project() + "/data"
	status, body := manager.Request(http.MethodPost, "/volumes/api/move/"+volume, client.MoveVolumeInput{})
	require.Less(m, status, http.StatusMultipleChoices, string(body))
	t := client.VolumeTransfer{Outcome: client.OutcomePending}
	for t.Outcome == client.OutcomePending {
		<-time.After(50 * time.Millisecond)
		manager.Get("/volumes/api/transfer/"+volume, &t)
	}
	require.Equal(m, client.OutcomeSucceeded, t.Outcome, t.Error)
}

// timedMove keeps changing one file in a hundred until the app stops, so the final pass must send these.
func (m *bench) timedMove() {
	source := m.volume()
	<-time.After(volumefs.SettleTime) // or all files of a previous move would count as changed
	syscall.Sync()
	var changed time.Time
	change := func() {
		if time.Since(changed) < volumefs.SettleTime/2 {
			return
		}
		changed = time.Now()
		for i := 0; i < m.files; i += perDir {
			if f, err := os.OpenFile(file(source, i), os.O_WRONLY, 0); err == nil { // it is removed after the move
				fmt.Fprint(f, changed)
				f.Close()
			}
		}
	}
	m.add("s/downtime", m.downtime(func() {
		began, cpu := time.Now(), m.cpu()
		m.move()
		m.add("s/move", time.Since(began))
		m.add("cpu-s/move", m.cpu()-cpu)
	}, change))
	target := m.volume()
	require.NotEqual(m, source, target)
	require.FileExists(m, file(target, m.files-1))
}

// downtime returns the longest time between two responses of the app during an action. It calls up after each.
func (m *bench) downtime(action, up func()) (longest time.Duration) {
	acted := make(chan struct{})
	var probing sync.WaitGroup
	probing.Go(func() {
		for last := time.Now(); time.Since(last) < patience; <-time.After(20 * time.Millisecond) {
			var finished bool
			select {
			case <-acted:
				finished = true
			default:
			}
			status, _, _ := m.cluster.Manager(1).Try(patience, http.MethodGet, "/containers/proxy/"+m.app+"/", nil)
			if status != http.StatusOK {
				continue
			}
			if longest, last = max(longest, time.Since(last)), time.Now(); finished {
				return
			}
			up()
		}
		m.Error("the app does not respond")
	})
	func() {
		defer close(acted)
		action()
	}()
	probing.Wait()
	return longest
}
