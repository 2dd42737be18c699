package manager_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/agent"
	"kiosc/agent/engine"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager"
	"kiosc/manager/client"
	"kiosc/manager/node/backup"
	"kiosc/manager/node/peers"
	"kiosc/manager/service/site"
)

// agent runs a real agent until the end of the test, and returns its directory.
func (n *node) agent(name string) (dir string) {
	n.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	dir = n.TempDir()
	identity, err := agent.Join(ctx, []string{n.cfg.ClusterListen}, n.joinToken("agent", false), name, dir)
	require.NoError(n, err)
	logger := slog.New(slog.DiscardHandler)
	e, err := engine.Open(ctx, engine.Config{ClusterID: identity.ClusterID, NodeID: identity.NodeID, Logger: logger})
	require.NoError(n, err)
	a := agent.New(agent.Config{
		Credentials: pki.NewCredentials(identity),
		Dir:         dir,
		Managers:    []string{n.cfg.ClusterListen},
		Name:        name,
		Build:       "test",
		Engine:      e,
		Logger:      logger,
	})
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = a.Run(ctx) // a test may remove the node
	}()
	n.Cleanup(func() {
		cancel()
		<-done
		e.Close()
	})
	return dir
}

func (n *node) rotate(of string, leave ...string) (out client.RotationStatus, err error) {
	err = n.ask("POST /kioscadmin/api/cluster/rotate",
		map[string]any{"of": of, "leave_behind": append([]string{}, leave...)}, &out)
	return out, err
}

func (n *node) rotated(id string) {
	n.Helper()
	n.wait("the rotation is complete", func(s site.ClusterStatus) bool {
		return s.Rotation != nil && s.Rotation.ID == id && s.Rotation.Done
	})
}

// writing sets the passwords of registries through managers, one after the other, until the returned function is
// called. That returns the last password of each host which was confirmed. No attempt may fail.
func writing(t testing.TB, all ...*node) (stop func() map[string]string) {
	var projects []described
	all[0].api(all[0].token(), "GET", "/project/api/list", nil, &projects)
	confirmed, ended := make(map[string]string), make(chan struct{})
	var mu sync.Mutex
	var running sync.WaitGroup
	for i, n := range all {
		host := fmt.Sprint("registry", i, ".test")
		running.Go(func() {
			for count := 0; ; count++ {
				select {
				case <-ended:
					return
				case <-time.After(20 * time.Millisecond):
				}
				password := fmt.Sprint("password ", count)
				err := n.ask("POST /containers/api/registries/"+projects[0].UUID,
					map[string]string{"host": host, "user": "u", "password": password}, &struct{}{})
				if !assert.NoError(t, err) {
					return
				}
				mu.Lock()
				confirmed[state.RegistryContext(projects[0].UUID, host)] = password
				mu.Unlock()
			}
		})
	}
	stop = sync.OnceValue(func() map[string]string {
		close(ended)
		running.Wait()
		return confirmed
	})
	t.Cleanup(func() { stop() })
	return stop
}

// opened has all sealed values of an ended manager's state, opened with the keys that it has.
func (n *node) opened() (keys pki.Keys, values map[string]string) {
	n.Helper()
	keys, err := pki.LoadKeys(filepath.Join(n.cfg.DataDir, "cluster.key"))
	require.NoError(n, err)
	store, err := state.Open(filepath.Join(n.cfg.DataDir, "state.db"))
	require.NoError(n, err)
	defer store.Close()
	values = make(map[string]string)
	require.NoError(n, store.View(func(tx *state.Tx) error {
		return tx.EachSealed(func(v state.SealedValue) bool {
			plain, err := keys.Open(v.Sealed, v.Context)
			require.NoError(n, err, v.Context)
			values[v.Context] = string(plain)
			return true
		})
	}))
	return keys, values
}

func TestRotation_OfTheCA(t *testing.T) {
	t.Parallel()
	all := three(t)
	dir := all[0].agent("d1")
	connected := func(s site.ClusterStatus) (managers int) {
		for _, n := range s.Nodes {
			managers += len(n.Managers) // only the agent has any
		}
		return managers
	}
	all[2].wait("the agent is connected with all", func(s site.ClusterStatus) bool { return connected(s) == 3 })
	old, err := pki.LoadIdentity(filepath.Join(all[0].cfg.DataDir, "node"))
	require.NoError(t, err)
	oldAgent, err := pki.LoadIdentity(dir)
	require.NoError(t, err)
	token := all[0].joinToken("manager", false)

	// A manager is away when it begins, and comes back to it.
	require.NoError(t, all[2].end())
	stop := writing(t, all[:2]...)
	r, err := all[1].rotate("ca")
	require.NoError(t, err)
	again, err := all[0].rotate("ca")
	require.NoError(t, err)
	require.Equal(t, r.ID, again.ID, "it follows the one that is under way")
	_, err = all[0].rotate("key")
	require.ErrorContains(t, err, "A rotation of the CA is in progress")
	all[0].wait("it waits for the manager that is away", func(s site.ClusterStatus) bool {
		return connected(s) == 2 && len(s.Rotation.Awaited) == 1
	})
	require.Equal(t, 1, all[0].status().Rotation.Step)
	all[2] = start(t, all[2].cfg)
	for _, n := range all {
		n.rotated(r.ID)
		n.wait("the agent is connected with all", func(s site.ClusterStatus) bool { return connected(s) == 3 })
	}
	stop()

	// The old certificates count no longer, nor do the join tokens.
	present, err := pki.LoadIdentity(filepath.Join(all[0].cfg.DataDir, "node"))
	require.NoError(t, err)
	require.Len(t, present.CAs, 1)
	require.False(t, present.Trusts(old.CAs[0]))
	require.Equal(t, old.Peer, present.Peer)
	agentNow, err := pki.LoadIdentity(dir)
	require.NoError(t, err)
	require.Len(t, agentNow.CAs, 1)
	require.True(t, agentNow.CAs[0].Equal(present.CAs[0]))
	for _, identity := range []pki.Identity{old, oldAgent} {
		_, err = peers.Dial(t.Context(), pki.NewCredentials(identity), all[1].cfg.ClusterListen)
		require.ErrorIs(t, err, pki.ErrReplaced)
	}
	late := config(t, "m4")
	late.Join, late.Token = []string{all[1].cfg.ClusterListen}, token
	_, err = manager.New(t.Context(), late)
	require.ErrorContains(t, err, "kiosc join-token manager")
	late.Token = all[1].joinToken("manager", false)
	start(t, late).wait("it votes", func(s site.ClusterStatus) bool { return voters(s) == 4 })
}

func TestRotation_OfTheClusterKey(t *testing.T) {
	t.Parallel()
	all := three(t)
	before, err := os.ReadFile(filepath.Join(all[0].cfg.DataDir, "cluster.key"))
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "backup")
	var raw []byte
	require.NoError(t, all[0].ask("POST /kioscadmin/api/backup", map[string]string{"passphrase": passphrase}, &raw))
	require.NoError(t, os.WriteFile(file, raw, 0o600))
	l, others := leader(all)
	stop := writing(t, others...)

	// The manager that has made the next key, and leads, is lost with it. Another manager joins meanwhile.
	r, err := l.rotate("key")
	require.NoError(t, err)
	require.NoError(t, l.end())
	joins := config(t, "m4")
	joins.Join, joins.Token = []string{others[0].cfg.ClusterListen}, others[0].joinToken("manager", false)
	others = append(others, start(t, joins))
	others[0].wait("it waits for the one that is away", func(s site.ClusterStatus) bool {
		return len(s.Rotation.Awaited) == 1
	})
	back := start(t, l.cfg)
	back.rotated(r.ID)
	confirmed := stop()

	for _, n := range append(others, back) {
		n.rotated(r.ID)
		require.NoError(t, n.end())
		keys, values := n.opened()
		require.Len(t, keys, 1)
		require.NotEqual(t, string(before), string(keys[0]))
		require.Subset(t, values, confirmed)
		require.Contains(t, values, state.CAContext)
		info, err := os.Stat(filepath.Join(n.cfg.DataDir, "cluster.key"))
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode())
	}

	cfg := config(t, "phoenix")
	_, err = backup.Restore(context.Background(), backup.RestoreOptions{
		File:           file,
		DataDir:        cfg.DataDir,
		Passphrase:     passphrase,
		Name:           "phoenix",
		ClusterAddress: cfg.ClusterListen,
	})
	require.NoError(t, err, "a backup from before")
	start(t, cfg).joinToken("manager", false)
}
