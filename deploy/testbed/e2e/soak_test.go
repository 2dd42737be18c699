//go:build e2e && soak

package e2e_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

var (
	soakFor  = flag.Duration("soak", 30*time.Minute, "how long faults go on")
	soakSeed = flag.Uint64("seed", 1, "makes the schedule of faults, so that it can be had again")
)

const (
	// recovery is how long everything may take to be as wished after the last fault, and stuck how long it is waited
	// for after that, to tell what is only slow.
	recovery, patience = 90 * time.Second, 5 * time.Minute
	// printEvery is the pace of the containers that print numbered lines.
	printEvery = 50 * time.Millisecond
	// smallHost is the Docker host whose disk is full at times. Docker itself loses lines that containers print then,
	// so those that count theirs are on the others.
	smallHost = "d1"
	// holdout keeps the latest release for the first half of the run. Once all managers are upgraded, the feature level
	// rises and none can be downgraded.
	holdout = "p1"
)

// nodes are those of the cluster. No fault ends the processes of the lasting ones, so that what leaks adds up there.
var (
	nodes   = []string{"p1", "p2", "p3", "d1", "d2", "d3"}
	lasting = []string{"p3", "d3"}
)

// soak is a cluster with load and faults.
type soak struct {
	*cluster
	t        *testing.T
	released string // the program

	mu     sync.Mutex
	counts map[string]int // faults by name
}

// TestSoak has a cluster work while everything that may fail does, by a schedule made from a seed. Then nothing may be
// lost, double or left over.
func TestSoak(t *testing.T) {
	s := &soak{t: t, counts: map[string]int{}, released: testbed.EarlierOnHardware(t, testbed.LatestRelease)}
	s.cluster = &cluster{testbed.StartCluster(t, testbed.Options{
		Managers: 3,
		Agents:   3,
		Engines:  []testbed.Engine{testbed.Classic, testbed.Containerd, testbed.Classic},
		Grace:    grace,
		// A failed start is tried again soon, and certificates end all the time.
		ManagerEnv: []string{"KIOSC_METRICS_LISTEN=0.0.0.0:" + metricsPort, tasksOften, "KIOSC_SYNC_GRACE=2",
			"KIOSC_CERT_LIFE=2m"},
		Disks:    map[string]string{"p1": "1g", "p2": "1g", "p3": "1g", smallHost: "500m"},
		Hardware: true,
		Program:  s.released,
	}), map[string]string{}}
	t.Cleanup(s.keepOutputs)
	for _, name := range nodes {
		if n := s.node(name); name != holdout {
			n.Stop()
			n.Install("")
			n.Start()
			s.WaitReady()
		}
	}
	s.aheadOfTime()
	tried := map[string]any{"max_retries": 100}
	apps := s.start("app", 6, tried)
	printing := s.start("printing", 3, map[string]any{"max_retries": 100, "command": "--every " + printEvery.String(),
		"constraints": []string{"node.name != " + smallHost}})
	data := s.startData()
	s.othersLead()
	before := s.usage()

	created := s.writers(2 * time.Second)
	uploaded := s.uploaders(10 * time.Second)
	histories := s.registers(2)
	acted := s.restless(apps[3:])
	visited := s.visitors(apps[:3])
	talked := s.talkers(apps[0])
	worked := data.work()
	watched := s.watchUsage()
	s.fail(time.Now().Add(*soakFor))

	ended := time.Now()
	s.WaitReady()
	worked()
	acted()
	served, refused := visited()
	t.Logf("%d visits were served and %d not; %d messages came back over WebSockets", served, refused, talked())
	containers, files, registers := created(), uploaded(), histories()
	s.recovered(ended)
	watched()

	data.audit()
	s.kept(containers, 3)
	s.filesKept(files)
	s.linearizable(registers)
	for _, id := range printing {
		s.printed(id)
	}
	s.sameTimeline()
	s.unbroken()
	s.othersLead()
	s.flat(before)
}

// recovered waits until each container is in its wished state, and says when that was.
func (s *soak) recovered(ended time.Time) {
	late := false
	s.WaitWhile(patience, func() string {
		wrong := s.unsettled()
		if wrong != "" && !late && time.Since(ended) > recovery {
			late = true
			s.t.Errorf("not all is as wished %s after the last fault: %s", recovery, wrong)
		}
		return wrong
	})
	s.t.Logf("all was as wished %s after the last fault", time.Since(ended).Round(time.Second))
	for id, hosts := range s.AllContainers() {
		require.Contains(s.t, s.wished, id, "a Docker container that belongs to nothing is on %v", hosts)
	}
}

func (s *soak) node(name string) *testbed.Node {
	n := int(name[1] - '0')
	if name[0] == 'p' {
		return s.Manager(n).Node
	}
	return s.Agent(n).Node
}

// keepOutputs keeps what the nodes have written where something went wrong.
func (s *soak) keepOutputs() {
	if !s.t.Failed() {
		return
	}
	dir := filepath.Join(artifacts, fmt.Sprint("soak-", *soakSeed))
	require.NoError(s.t, os.MkdirAll(dir, 0o755))
	for _, name := range nodes {
		require.NoError(s.t, os.WriteFile(filepath.Join(dir, name+".log"), []byte(s.node(name).Output()), 0o600))
	}
	s.t.Logf("what the nodes wrote is in %s", dir)
}

// told is the number of faults of each kind.
func (s *soak) told() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	total := 0
	var list []string
	for _, name := range slices.Sorted(maps.Keys(s.counts)) {
		total += s.counts[name]
		list = append(list, fmt.Sprintf("%s %d", name, s.counts[name]))
	}
	return fmt.Sprintf("%d faults with seed %d: %s", total, *soakSeed, strings.Join(list, ", "))
}
