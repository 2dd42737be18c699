//go:build e2e

package e2e_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed"
)

// TestKeys_AreReplacedUnderLoad replaces the cluster key and the CA by the commands of docs/security.md, while people
// work and a manager dies and comes back.
func TestKeys_AreReplacedUnderLoad(t *testing.T) {
	t.Parallel()
	commands := documented(t, "security.md", "## Rotate keys")
	require.Len(t, commands, 4)
	c := &cluster{testbed.StartCluster(t, testbed.Options{Managers: 3, Agents: 2, Shared: true}), map[string]string{}}
	ids, unharmed := c.occupy(1)
	leader := c.Leader()
	stay := c.Others(leader)
	oldKey, err := os.ReadFile(filepath.Join(leader.Dir, "cluster.key"))
	require.NoError(t, err)
	oldManager, err := pki.LoadIdentity(filepath.Join(leader.Dir, "node"))
	require.NoError(t, err)
	oldAgent, err := pki.LoadIdentity(c.Agent(1).Dir)
	require.NoError(t, err)
	visitor := dial(t, stay[0], ids[0])
	// many writes, which are looked for on one manager
	written, visited := c.writers(100*time.Millisecond), visits(stay, ids)

	for _, command := range commands {
		args := words(command)
		require.Equal(t, "kiosc", args[0])
		if command == "kiosc cluster rotate-ca" {
			leader.Kill() // nothing holds this one up otherwise, and it takes a second
		}
		began := time.Now()
		done := make(chan string, 1)
		go func() {
			defer close(done) // also where the command fails
			done <- stay[0].CLI(args[1:]...)
		}()
		if args[1] == "cluster" {
			c.Wait(moment, "the rotation is under way", func() bool {
				return strings.Contains(stay[1].CLI("cluster", "status"), ", step ")
			})
			leader.Restart()
		}
		out := <-done
		t.Logf("%s: %s (%s)", command, strings.TrimSpace(out), time.Since(began).Round(time.Second))
		c.WaitReady()
	}
	require.Empty(t, visited(), "no visitor was refused")
	echo(t, visitor, "through all of it")
	visitor.CloseNow()
	c.kept(written(), 1)
	unharmed()

	for _, m := range c.Managers() {
		key, err := os.ReadFile(filepath.Join(m.Dir, "cluster.key"))
		require.NoError(t, err)
		require.NotContains(t, string(key), string(oldKey))
		now, err := pki.LoadIdentity(filepath.Join(m.Dir, "node"))
		require.NoError(t, err)
		require.Len(t, now.CAs, 1)
		require.False(t, now.Trusts(oldManager.CAs[0]))
		for protocol, old := range map[string]pki.Identity{wire.ALPNPeer: oldManager, wire.ALPNAgent: oldAgent} {
			_, err = wire.Dial(t.Context(), m.ClusterAddr(), pki.NewCredentials(old), protocol)
			require.ErrorIs(t, err, pki.ErrReplaced, "an old certificate")
		}
	}
	var events []struct {
		Name string `json:"event_name"`
	}
	c.Get("/timeline/api/list/site", &events)
	names := ""
	for _, e := range events {
		names += e.Name + " "
	}
	require.Contains(t, names, "rotate_ca")
	require.Contains(t, names, "rotate_key")
}
