//go:build e2e

package e2e_test

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// databaseWriter fills a 15 MB SQLite database, and then rewrites random rows of it and of its index without a break.
const databaseWriter = `import random, sqlite3, sys, time
db = sqlite3.connect("/data/app.db")
db.execute("pragma journal_mode = " + sys.argv[1])
db.execute("pragma wal_autocheckpoint = 20")
db.execute("create table t (id integer primary key, k blob unique, v blob)")
put = "insert or replace into t values (?, randomblob(40), randomblob(700))"
db.executemany(put, [(i,) for i in range(18000)])
db.commit()
print("filled", flush=True)
while True:
    db.executemany(put, [(random.randrange(20000),) for _ in range(20)])
    db.commit()
    time.sleep(0.02)
`

// busyDatabase is an app that keeps writing to a database in its volume.
type busyDatabase struct {
	*testbed.Kiosc
	id, volume string
}

func startBusyDatabase(k *testbed.Kiosc, journal string) busyDatabase {
	d := busyDatabase{Kiosc: k, volume: journal}
	d.id = k.Create(journal, map[string]any{"repository": "kiosc-e2e/apps", "tag": "1",
		"command": "python3 -c '" + databaseWriter + "' " + journal, "volumes": map[string]string{journal: "/data"},
		"init": true})
	k.Act("start", d.id)
	k.WaitState(appPatience, d.id, "running")
	k.Wait(appPatience, "the database is filled", func() bool {
		return strings.Contains(strings.Join(k.Log(d.id), "\n"), "filled")
	})
	return d
}

func (d busyDatabase) snapshot() (s client.VolumeSnapshot) {
	d.Helper()
	out := d.CLI("volume", "snapshot", "Demo", d.volume, "--json")
	require.NoError(d, json.Unmarshal([]byte(out), &s), out)
	return s
}

// check returns the result of SQLite's integrity check of a snapshot.
func (d busyDatabase) check(s client.VolumeSnapshot) string {
	d.Helper()
	dir := d.TempDir()
	archive := filepath.Join(dir, "volume.tar")
	d.CLI("volume", "export", "Demo", d.volume, archive, "--snapshot", s.ID)
	require.NoError(d, exec.Command("tar", "-C", dir, "-xf", archive, "--exclude=ddd*").Run())
	out, _ := exec.Command("python3", "-c", `import sqlite3, sys
db = sqlite3.connect(sys.argv[1])
assert db.execute("select count(*) from t").fetchone()[0] >= 18000
print(db.execute("pragma integrity_check").fetchone()[0])`, filepath.Join(dir, "app.db")).CombinedOutput()
	return strings.TrimSpace(string(out))
}

func TestSnapshots_AreConsistentAndNameUnreadablePaths(t *testing.T) {
	t.Parallel()
	d := startBusyDatabase(testbed.Start(t), "delete")
	d.Docker("exec", d.Containers(d.id)[0], "python3", "-c", `import os
os.chdir("/data")
for _ in range(25): os.mkdir("d" * 200); os.chdir("d" * 200)`)
	s := d.snapshot()
	require.True(t, s.Consistent)
	require.Equal(t, 1, s.Omitted)
	require.Regexp(t, `^"d+…d+" \(file name too long\)$`, s.Omission)
	require.Equal(t, "ok", d.check(s))
	require.Contains(t, d.CLI("volume", "show", "Demo", d.volume), "consistent, but incomplete")
	require.Contains(t, d.CLI("store", "status"), "Demo / delete: Its recovery point is incomplete.")
}
