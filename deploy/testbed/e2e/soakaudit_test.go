//go:build e2e && soak

package e2e_test

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// register is what a single copy of a container's description would do. "" is the input of a read.
var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(current, input, output any) (bool, any) {
		if input != "" {
			return true, input
		}
		return output == current, current
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("%q → %q", input, output) },
}

// certain has writes of unknown outcome end. One that nobody has read may come after all else, and makes no difference;
// any other was made before the first who read it had the answer.
func certain(list []porcupine.Operation) (all []porcupine.Operation) {
	read := map[any]int64{}
	for _, op := range list {
		if at, ok := read[op.Output]; op.Input == "" && (!ok || op.Return < at) {
			read[op.Output] = op.Return
		}
	}
	for _, op := range list {
		if op.Return == sometime {
			at, ok := read[op.Input]
			if !ok {
				continue
			}
			op.Return = at
		}
		all = append(all, op)
	}
	return all
}

// linearizable requires that what people have seen of each register is what a single copy would have shown them.
func (s *soak) linearizable(all registers) {
	s.t.Helper()
	operations, unknown, unchecked := 0, 0, 0
	for id, list := range all {
		operations += len(list)
		for _, op := range list {
			if op.Return == sometime {
				unknown++
			}
		}
		result, info := porcupine.CheckOperationsVerbose(register, certain(list), 10*time.Second)
		switch result {
		case porcupine.Unknown:
			unchecked++
		case porcupine.Illegal:
			picture := filepath.Join(artifacts, "register-"+id+".html")
			require.NoError(s.t, os.MkdirAll(artifacts, 0o755))
			require.NoError(s.t, porcupine.VisualizePath(register, info, picture))
			s.t.Errorf("the description of %s was not that of a single copy: see %s", id, picture)
		}
	}
	s.t.Logf("%d writes and reads of %d registers, %d of unknown outcome; %d histories took too long to check",
		operations, len(all), unknown, unchecked)
	require.Greater(s.t, operations, 100)
}

var leftOut = regexp.MustCompile(`\) (\d+) lines? (?:was|were) (?:dropped|left out) here`)

// printed requires that each line that a container has printed is in its log once, or is counted as left out. Where it
// was started anew, on whichever host, the lines begin anew; what a lost host had not sent is gone with it.
func (s *soak) printed(id string) {
	s.t.Helper()
	last, lines, starts, total := 0, 0, 0, 0
	left, newest := 0, 0 // counted since the last line, and by the last count
	all := s.Log(id)
	for i, line := range all {
		if count := leftOut.FindStringSubmatch(line); count != nil {
			n, err := strconv.Atoi(count[1])
			require.NoError(s.t, err)
			newest = n
			left += n
			total += n
		}
		_, text, is := strings.Cut(line, "(Docker) tick ")
		if !is {
			continue
		}
		n, err := strconv.Atoi(strings.TrimSpace(text))
		require.NoError(s.t, err, line)
		switch {
		case n == last+left+1:
		case n == 1, newest > 0 && n == newest: // one of those left out was the app's greeting
			starts++
		default:
			s.t.Errorf("line %d comes after line %d of the same start and %d left out:\n%s", n, last, left,
				strings.Join(all[max(0, i-8):min(len(all), i+4)], "\n"))
		}
		last, left, newest = n, 0, 0
		lines++
	}
	require.Greater(s.t, lines, 100)
	s.t.Logf("%d lines of %d starts are there, and %d are counted as left out", lines, starts, total)
}

// sameTimeline requires that the timeline is as it was stored, on each manager, and the same on all.
func (s *soak) sameTimeline() {
	s.t.Helper()
	for _, m := range s.Managers() {
		s.t.Logf("%s: %s", m.Name, strings.TrimSpace(m.CLI("audit", "verify")))
	}
	before := ""
	for _, m := range s.Managers() {
		all := m.CLI("audit", "export")
		if !strings.HasPrefix(all, before) { // it goes on
			theirs, mine := strings.Split(before, "\n"), strings.Split(all, "\n")
			for i := range theirs {
				require.Equal(s.t, theirs[i], mine[i], "an event on the manager before, and on %s", m.Name)
			}
		}
		before = all
	}
}

// unbroken requires that no node has met a panic.
func (s *soak) unbroken() {
	s.t.Helper()
	for _, name := range nodes {
		out := s.node(name).Output()
		require.NotRegexp(s.t, regexp.MustCompile(`(?m)^(panic|fatal error):|msg="[^"]*panic`), out, name)
	}
}

// usage is what the processes of the lasting nodes have in use, by what it is.
type usage map[string]int

func (s *soak) usage() usage {
	all := usage{}
	for _, name := range lasting {
		process := fmt.Sprintf("/proc/%d/", s.node(name).PID())
		files, err := os.ReadDir(process + "fd")
		require.NoError(s.t, err)
		all[name+" files"] = len(files)
		status, err := os.ReadFile(process + "status")
		require.NoError(s.t, err)
		_, memory, _ := strings.Cut(string(status), "RssAnon:")
		_, err = fmt.Sscan(memory, &memory)
		require.NoError(s.t, err)
		kib, err := strconv.Atoi(memory)
		require.NoError(s.t, err)
		all[name+" MiB"] = kib >> 10
	}
	host, _, err := net.SplitHostPort(s.Manager(3).Addr)
	require.NoError(s.t, err)
	metrics := &testbed.Client{TB: s.t, Addr: net.JoinHostPort(host, metricsPort)}
	_, text, err := metrics.Try(5*time.Second, http.MethodGet, "/metrics", nil)
	if err != nil {
		return all // it is cut off now
	}
	_, count, _ := strings.Cut(string(text), "\ngo_goroutines ")
	_, err = fmt.Sscan(count, &count)
	require.NoError(s.t, err)
	all["p3 goroutines"], err = strconv.Atoi(count)
	require.NoError(s.t, err)
	return all
}

// othersLead sees to it that p3, whose usage is compared, doesn't lead: a leader has forty goroutines more.
func (s *soak) othersLead() {
	s.t.Helper()
	if leader := s.Leader(); leader.Name == "p3" {
		leader.CLI("manager-set", "demote", leader.Name)
		s.LeaderOtherThan(leader)
		leader.CLI("manager-set", "promote", leader.Name)
	}
}

// watchUsage notes what is in use until stop, which tells of it and requires that memory doesn't go on to grow.
func (s *soak) watchUsage() (stop func()) {
	every := max(*soakFor/20, time.Second)
	var list []usage
	ended := repeat(s.Managers()[:1], every, func(*testbed.Manager, int) string {
		list = append(list, s.usage())
		return ""
	})
	return func() {
		ended()
		for _, of := range []string{"p3 MiB", "d3 MiB"} {
			var all []int
			for _, u := range list {
				all = append(all, u[of])
			}
			s.t.Logf("%s, every %s: %v", of, every, all)
			third := len(all) / 3
			early, late := slices.Max(all[:2*third]), slices.Min(all[2*third:])
			require.LessOrEqual(s.t, late, early+early/2, "%s grow on and on", of)
		}
	}
}

// flat requires that the lasting nodes come back to about what they used before.
func (s *soak) flat(before usage) {
	s.t.Helper()
	var after usage
	s.WaitWhile(recovery, func() string {
		after = s.usage()
		for _, of := range []string{"p3 goroutines", "p3 files", "d3 files"} {
			if after[of] > before[of]+before[of]/4+10 {
				return fmt.Sprintf("%s were %d and are %d", of, before[of], after[of])
			}
		}
		return ""
	})
	s.t.Logf("before: %v, after: %v", before, after)
}
