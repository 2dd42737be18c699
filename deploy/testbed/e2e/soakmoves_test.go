//go:build e2e && soak

package e2e_test

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// TestSoakMoves_FaultsLeaveOneCompleteCopy injects each fault in each phase of a move.
func TestSoakMoves_FaultsLeaveOneCompleteCopy(t *testing.T) {
	c := testbed.StartCluster(t, testbed.Options{
		Managers:   3,
		Agents:     2,
		Engines:    []testbed.Engine{testbed.Containerd, testbed.Classic},
		Disks:      map[string]string{"d2": "1g"},
		ManagerEnv: []string{"KIOSC_TRANSFER_LIMIT=3MiB", "KIOSC_IMAGE_ARCHIVE=false"},
	})
	a, project, from := startJournalApp(t, c), c.Project(), "d1"
	other := map[string]string{"d1": "d2", "d2": "d1"}
	await := func(what string, ok func(client.VolumeTransfer) bool) (last client.VolumeTransfer) {
		c.Wait(2*settling, what, func() bool {
			c.Get("/volumes/api/transfer/"+project+"/data", &last)
			return ok(last)
		})
		return last
	}
	ended := func(transfer client.VolumeTransfer) bool { return transfer.Outcome != "pending" }
	crash := func(host string) {
		agent := c.Agent(int(host[1] - '0'))
		c.Machines.Kill(host, testbed.KillAll)
		agent.Kill()
		c.Machines.Restart(host)
		agent.Start()
	}
	faults := []struct {
		name   string
		inject func()
	}{
		{"the source is killed", func() { crash(from) }},
		{"the target is killed", func() { crash(other[from]) }},
		{"the leader is killed", func() {
			leader := c.Leader()
			leader.Kill()
			c.LeaderOtherThan(leader)
			leader.Start()
		}},
		{"the target's disk is full", func() {
			ballast := filepath.Join(c.Machines.DockerDir("d2"), "ballast")
			defer os.Remove(ballast)
			fillDisk(t, ballast)
			await("the move has ended", ended)
		}},
	}
	for i, fault := range faults {
		for _, phase := range []string{"Copying the files", "Stopping", "Copying the last changes", "committed"} {
			if i == len(faults)-1 && from == "d2" { // only d2 has a disk of its own
				c.CLI("volume", "move", "Demo", "data", "d1")
				from = a.audit(a.mustSend(http.MethodGet, "sum"))
			}
			sum := a.mustSend(http.MethodPost, "fill?kib=12288")
			a.mustSend(http.MethodPost, "fill?kib=12288&at=stop")
			began := time.Now()
			var at client.VolumeTransfer
			c.Wait(settling, "the leader knows that the target has disk space again", func() bool {
				status, body := c.Request(http.MethodPost, "/volumes/api/move/"+project+"/data", client.MoveVolumeInput{})
				require.Less(t, status, 300, string(body))
				at = await(phase, func(now client.VolumeTransfer) bool { return strings.Contains(now.Step, phase) || ended(now) })
				return !strings.Contains(at.Error, "of free disk space")
			})
			require.Equal(t, phase == "committed", at.Outcome == "succeeded", "%s, %s: %+v", fault.name, phase, at)
			require.NotEqual(t, "failed", at.Outcome, at.Error)
			fault.inject()
			c.WaitReady()
			end := await("the move has ended", ended)
			host := a.audit(sum)
			require.Equal(t, end.Outcome == "succeeded", host != from)
			t.Logf("%s, %s: %s to %s %s after %s. %s", fault.name, phase, from, other[from], end.Outcome,
				time.Since(began).Round(time.Second), end.Error)
			from = host
		}
	}
}

func fillDisk(t *testing.T, file string) {
	f, err := os.Create(file)
	require.NoError(t, err)
	defer f.Close()
	zeros, err := os.Open("/dev/zero")
	require.NoError(t, err)
	defer zeros.Close()
	_, err = io.CopyN(f, zeros, 2<<30)
	require.ErrorIs(t, err, syscall.ENOSPC)
}
