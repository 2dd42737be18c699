//go:build e2e

package e2e_test

import (
	"bytes"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// direct asks a manager itself and returns the status, the body, and whether the answer may be out of date.
func direct(m *testbed.Manager, path string) (status int, body string, stale bool) {
	m.Helper()
	answer, raw, err := m.Fetch(path)
	require.NoError(m, err)
	return answer.StatusCode, raw, answer.Header.Get("Kiosc-Stale") == "true"
}

// freezable gives a manager that isn't running a disk that can stop answering, with its data.
func freezable(m *testbed.Manager) (freeze, thaw func()) {
	m.Helper()
	run := func(name string, args ...string) {
		m.Helper()
		out, err := exec.Command(name, args...).CombinedOutput()
		require.NoError(m, err, "%s %v: %s", name, args, out)
	}
	image := filepath.Join(m.TempDir(), "disk")
	run("mkfs.ext4", "-q", "-d", m.Dir, image, "8G") // sparse; the Raft log of a fast machine is large
	run("mount", "-o", "loop", image, m.Dir)
	frozen := false
	thaw = func() {
		m.Helper()
		if frozen {
			run("fsfreeze", "--unfreeze", m.Dir)
		}
		frozen = false
	}
	m.Cleanup(func() {
		thaw() // before anything else: what writes to it can't even be killed
		m.Kill()
		run("umount", m.Dir)
	})
	return func() { run("fsfreeze", "--freeze", m.Dir); frozen = true }, thaw
}

// managersFail has the reverse proxies choose among managers that are gone, alone or stuck.
func managersFail(t *testing.T, c *testbed.Cluster, loads []*load) {
	served := func(what string) {
		t.Helper()
		for _, l := range loads {
			c.Wait(moment, what+" through "+l.program, func() bool {
				return l.try("GET", l.app+"request", "", nil) == nil
			})
			for range 20 { // and that is no accident
				l.send("GET", l.app+"request", "", nil)
				l.send("GET", "/project/api/list", "", nil)
			}
			require.Empty(t, l.failed, what)
		}
	}
	served("the app answers")

	// Without a majority the one that is left serves apps and pages, and says that they may be out of date.
	left := c.Manager(1)
	c.Manager(2).Kill()
	c.Manager(3).Kill()
	c.Wait(moment, "the last manager says so", func() bool {
		status, _, stale := direct(left, "/readyz")
		return status == http.StatusOK && stale
	})
	served("the app is served without a majority")
	status, reason, _ := direct(left, "/readyz?leader")
	require.Equal(t, http.StatusServiceUnavailable, status)
	require.Contains(t, reason, "cannot reach a leader")
	_, page, stale := direct(left, "/login/")
	require.True(t, stale)
	require.Contains(t, page, "may be outdated")

	// One whose disk doesn't answer falls behind, and is left out. It comes back once it can.
	c.Manager(2).Start()
	c.Leader()
	stuck := c.Manager(3)
	freeze, thaw := freezable(stuck)
	stuck.Start()
	c.WaitReady()
	freeze()
	project := c.Project()
	began := time.Now()
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for n := 0; ; n++ {
		<-pace.C
		if status, reason, _ = direct(stuck, "/readyz"); status != http.StatusOK {
			break
		}
		require.Less(t, time.Since(began), moment, "a manager without its disk is still ready")
		left.Upload(project, fmt.Sprint(n, ".csv"), bytes.Repeat([]byte{'a' + byte(n%26)}, 1<<10)) // the others go on
	}
	require.Contains(t, reason, "has fallen behind the others")
	t.Logf("after %s: %s", time.Since(began).Round(100*time.Millisecond), strings.TrimSpace(reason))
	c.Wait(moment, "everybody sees it", func() bool {
		s, err := left.Status()
		return err == nil && s.Node(stuck.Name).Health == "unready"
	})
	served("the others serve")
	thaw()
	c.Wait(moment, "it is ready again", func() bool {
		status, _, stale := direct(stuck, "/readyz")
		return status == http.StatusOK && !stale
	})
}
