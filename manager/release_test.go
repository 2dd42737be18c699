package manager_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	bolt "go.etcd.io/bbolt"

	"kiosc/cluster/consensus"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/deploy/testbed"
	"kiosc/manager"
	"kiosc/manager/client"
	"kiosc/manager/node/backup"
	"kiosc/manager/node/contentstore"
	"kiosc/manager/node/datadir"
	"kiosc/manager/service/site"
)

var writeRelease = flag.String("write-release", "", "create testdata/releases/COMMIT.zip with that commit's binary")

// releases have an archive in testdata/releases, written by the release's own binary. It holds a Raft snapshot with the
// log that follows it, the state file that the release built from them, and a backup.
var releases = []string{"5321871", "4cb3af3", "71249c1", "a3110a68"}

// releasePhases name the records that were created before and after the snapshot.
var releasePhases = []string{"in-snapshot", "in-log"}

func TestReleasedData_OpensWhole(t *testing.T) {
	t.Parallel()
	if *writeRelease != "" {
		writeReleaseData(t, *writeRelease)
	}
	for i, release := range releases {
		t.Run(release, func(t *testing.T) {
			archive, err := zip.OpenReader("testdata/releases/" + release + ".zip")
			require.NoError(t, err)
			defer archive.Close()
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, archive))

			replayed := filepath.Join(dir, "replayed.db")
			store, err := state.Open(replayed)
			require.NoError(t, err)
			require.NoError(t, consensus.Recover(filepath.Join(dir, datadir.RaftDir), store,
				consensus.Member{ID: "test", Address: "127.0.0.1:1"}, slog.New(slog.DiscardHandler)))
			require.NoError(t, store.Close())
			require.Equal(t, rawRecords(t, filepath.Join(dir, datadir.StateFile)), rawRecords(t, replayed))

			restoreReleaseData(t, filepath.Join(dir, "backup"), i >= slices.Index(releases, "a3110a68"))
		})
	}
}

func rawRecords(t *testing.T, path string) map[string]string {
	db, err := bolt.Open(path, 0o600, &bolt.Options{ReadOnly: true})
	require.NoError(t, err)
	defer db.Close()
	all := make(map[string]string)
	require.NoError(t, db.View(func(tx *bolt.Tx) error {
		return tx.ForEach(func(bucket []byte, b *bolt.Bucket) error {
			return b.ForEach(func(k, v []byte) error {
				all[string(bucket)+"/"+string(k)] = string(v)
				return nil
			})
		})
	}))
	require.Greater(t, len(all), 50)
	return all
}

// optedIn is set if the release turns on the features of level 6 for a new site. An upgrade must not change them.
func restoreReleaseData(t *testing.T, file string, optedIn bool) {
	for _, secret := range []string{"", passphrase} {
		_, err := backup.Verify(file, secret)
		require.NoError(t, err)
	}
	cfg := config(t, "restored")
	_, err := backup.Restore(t.Context(), backup.RestoreOptions{
		File:           file,
		DataDir:        cfg.DataDir,
		Passphrase:     passphrase,
		Name:           cfg.Name,
		ClusterAddress: cfg.ClusterListen,
	})
	require.NoError(t, err)
	withStoredAppOrigin(&cfg)
	withOrigin := cfg.With
	cfg.With = func(stored map[string]string) (manager.Config, map[string]msg.Text) {
		current, _ := withOrigin(stored)
		current.Store.ImageArchive = stored[contentstore.ArchiveSetting] == "true"
		current.Store.ScheduledSnapshots = stored[contentstore.SnapshotsSetting] == "true"
		return current, nil
	}
	n := start(t, cfg)
	n.wait("it is upgraded", func(s site.ClusterStatus) bool { return s.FeatureLevel == uint16(state.KnownLevel) })
	require.Empty(t, n.m.AppURL(), "an upgraded site must opt in")
	_, err = n.m.ContentStore().Key("test")
	require.NoError(t, err, "the site secret exists as soon as the level is reached")
	require.Equal(t, optedIn, n.m.ContentStore().ImageArchive())
	require.Equal(t, optedIn, n.m.ContentStore().ScheduledSnapshots())
	var network client.SiteNetwork
	require.NoError(t, n.ask("GET /project/api/egress/site", nil, &network))
	require.Equal(t, "open", network.Egress)
	require.Equal(t, optedIn, network.ProtectHosts)
	for _, phase := range releasePhases {
		paths, err := os.ReadFile(filepath.Join(filepath.Dir(file), phase+".json"))
		require.NoError(t, err)
		var expected map[string]string
		require.NoError(t, json.Unmarshal(paths, &expected))
		for path, text := range expected {
			var response []byte
			require.NoError(t, n.ask("GET "+path, nil, &response))
			require.Contains(t, string(response), text, path)
		}
	}
}

func writeReleaseData(t *testing.T, commit string) {
	c := testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 1, Shared: true, Program: testbed.Earlier(t, commit)})
	m, out := c.Manager(1), t.TempDir()
	for i, phase := range releasePhases {
		if i > 0 { // recovery is the only command that takes a snapshot
			m.Stop()
			m.CLI("cluster", "recover", "--advertise", m.ClusterAddr(), "--i-know-the-others-are-lost")
			m.Start()
			c.WaitReady()
		}
		file := c.Upload(c.Project(), phase+".csv", []byte("Mäuse,"+phase))
		id := c.Create("Mäuse "+phase, map[string]any{
			"environment":             map[string]string{"KEY": "a secret", "PHASE": phase},
			"environment_secret_keys": "KEY",
		})
		c.Act("start", id)
		c.WaitState(time.Minute, id, "running")
		c.Act("stop", id)
		c.WaitState(time.Minute, id, "exited")
		expected, err := json.Marshal(map[string]string{
			"/containers/api/detail/" + id:  "Mäuse " + phase,
			"/containers/api/logs/" + id:    "Stop",
			"/files/api/file/serve/" + file: "Mäuse," + phase,
		})
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(out, phase+".json"), expected, 0o600))
	}
	secret := filepath.Join(t.TempDir(), "passphrase")
	require.NoError(t, os.WriteFile(secret, []byte(passphrase), 0o600))
	m.CLI("backup", filepath.Join(out, "backup"), "--passphrase-file", secret)
	m.Stop()
	for _, name := range []string{datadir.RaftDir, datadir.StateFile} {
		require.NoError(t, os.Rename(filepath.Join(m.Dir, name), filepath.Join(out, name)))
	}
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	require.NoError(t, errors.Join(w.AddFS(os.DirFS(out)), w.Close()))
	require.NoError(t, os.WriteFile("testdata/releases/"+commit+".zip", archive.Bytes(), 0o644))
}
