package backup_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/node/backup"
)

const (
	passphrase = "several words of which one is rare"
	cluster    = "0a1b2c3d-0000-4000-8000-000000000001"
	neighbour  = "0a1b2c3e-0000-4000-8000-000000000002"
)

// writer writes backups of a small state with what else is given.
func writer(t testing.TB, more ...state.Command) func(io.Writer) error {
	store, err := state.Open(filepath.Join(t.TempDir(), "state.db"))
	require.NoError(t, err)
	t.Cleanup(func() { store.Close() })
	keys := pki.Keys{bytes.Repeat([]byte{7}, 32)}
	sealed, err := keys.Seal([]byte("secret"), state.CAContext)
	require.NoError(t, err)
	for i, c := range append([]state.Command{&state.ClusterInitialized{
		Cluster: state.Cluster{ID: cluster, SealedCAKey: sealed},
	}}, more...) {
		results, err := store.Apply([]state.Entry{{Index: uint64(i + 1), Command: c}})
		require.NoError(t, errors.Join(err, results[0].Err))
	}
	return func(w io.Writer) error {
		return backup.Write(w, store, backup.Header{ClusterID: cluster, CreatedAt: time.Now()}, keys, passphrase)
	}
}

// day is the time of the nth backup.
func day(n int) time.Time { return time.Date(2026, time.March, n, 3, 47, 0, 0, time.UTC) }

// race has two managers that both take themselves for the leader keep backups in a place that others use, too.
func race(t *testing.T, dest func(manager int) backup.Destination) {
	const rounds, keep = 5, 3
	first := dest(0)
	write := writer(t)
	others := []string{backup.NameOf(neighbour, day(1)), "kiosc-0a1b2c3d-before-the-upgrade.backup", "mine"}
	for _, name := range others {
		_, err := first.Save(t.Context(), name, passphrase, write)
		require.NoError(t, err)
	}
	var managers sync.WaitGroup
	for i := range 2 {
		managers.Go(func() {
			own := dest(i)
			for n := range rounds {
				_, err := own.Save(t.Context(), backup.NameOf(cluster, day(n+1)), passphrase, write)
				if err == nil {
					_, err = backup.Prune(t.Context(), own, cluster, keep)
				}
				if err != nil {
					t.Errorf("manager %d: %v", i, err)
				}
			}
		})
	}
	managers.Wait()
	names, err := first.Names(t.Context(), "")
	require.NoError(t, err)
	for n := rounds - keep; n < rounds; n++ {
		others = append(others, backup.NameOf(cluster, day(n+1)))
	}
	require.ElementsMatch(t, others, names)
}

func TestDirectory_OfTwoManagersAtOnce(t *testing.T) {
	dir := t.TempDir()
	race(t, func(int) backup.Destination { return backup.Directory(dir) })
}

// TestPrune_KeepsUnverifiedOnesApart has backups with a secret that nothing opens, one each night.
func TestPrune_KeepsUnverifiedOnesApart(t *testing.T) {
	dir := t.TempDir()
	dest := backup.Directory(dir)
	_, err := dest.Save(t.Context(), backup.NameOf(cluster, day(1)), passphrase, writer(t))
	require.NoError(t, err)
	bad := writer(t, &state.JoinTokenSet{Role: "agent", Hash: []byte("h"), Sealed: []byte("nonsense")})
	for n := 2; n < 6; n++ {
		_, err := dest.Save(t.Context(), backup.NameOf(cluster, day(n)), passphrase, bad)
		require.ErrorAs(t, err, new(backup.Unopened))
		_, err = backup.Prune(t.Context(), dest, cluster, 2)
		require.NoError(t, err)
	}
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	const start = "kiosc-0a1b2c3d-2026-03-0"
	require.Equal(t, []string{start + "1T034700Z.backup", start + "4T034700Z.backup.unverified",
		start + "5T034700Z.backup.unverified"}, names)
}
