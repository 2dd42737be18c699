//go:build e2e

package e2e_test

import (
	"archive/tar"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// contents are the files of the volume, by file name, and the period in which a snapshot can have seen them.
type contents struct {
	files       map[string]string
	from, until time.Time
}

// recoveryModel follows what the user of one volume has last seen, on a site with two Docker hosts.
type recoveryModel struct {
	snapshotSite
	random             *rand.Rand
	app, store         string
	backup, passphrase string
	history            []contents // the last one is current
	began              time.Time  // of the current step
	// saved has the content of each snapshot that has been read.
	saved map[string]map[string]string
}

var recoverySteps = map[string]func(*recoveryModel){
	"write":          (*recoveryModel).write,
	"snapshot":       (*recoveryModel).snapshot,
	"restore":        (*recoveryModel).restore,
	"import":         (*recoveryModel).importArchive,
	"move":           (*recoveryModel).move,
	"failover":       (*recoveryModel).failover,
	"damage":         (*recoveryModel).damage,
	"backup":         (*recoveryModel).backUp,
	"backup restore": (*recoveryModel).restoreBackup,
	"deletion":       (*recoveryModel).deleteAndRecover,
}

func newRecoveryModel(t *testing.T, seed uint64) *recoveryModel {
	m := &recoveryModel{
		random:     rand.New(rand.NewPCG(seed, 0)),
		store:      t.TempDir(),
		passphrase: filepath.Join(t.TempDir(), "passphrase"),
		history:    []contents{{files: map[string]string{}}},
		saved:      make(map[string]map[string]string),
	}
	m.Cluster = testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 2, Grace: 10 * time.Second,
		ManagerEnv: []string{"KIOSC_STORE=" + m.store, "KIOSC_AUTO_RESTORE=true"}})
	require.NoError(t, os.WriteFile(m.passphrase, []byte("words of the operators"), 0o600))
	m.app = m.startWith("data", map[string]any{})
	m.WaitState(moment, m.app, "running")
	m.settle()
	m.step("write")
	m.step("snapshot")
	m.step("backup")
	return m
}

// TestRecoveryModel checks that a volume that is reported as recoverable restores to exactly its reported point, and
// that no file is lost without a notification. It runs each step once, in a seeded order.
func TestRecoveryModel(t *testing.T) {
	t.Parallel()
	m := newRecoveryModel(t, 1)
	names := []string{"write", "restore", "import", "move", "failover", "damage", "backup restore", "deletion"}
	for _, i := range m.random.Perm(len(names)) {
		m.step(names[i])
	}
}

// step runs a step, and checks the live files and the reported recovery point.
func (m *recoveryModel) step(name string) {
	m.began = time.Now()
	fmt.Fprintln(m.Output(), m.began.Format(time.TimeOnly), name)
	recoverySteps[name](m)
	m.settle()
	require.Equal(m, m.files(), m.live(), "the files after: %s", name)
	var status client.StoreStatus
	before := m.volume("data").RecoveryPoint
	m.Get("/kioscadmin/api/store", &status)
	if point := m.volume("data").RecoveryPoint; status.Recovery.RecoverableVolumes == 1 && before != nil &&
		point != nil && point.ID == before.ID {
		m.read(point)
	}
}

func (m *recoveryModel) files() map[string]string { return m.history[len(m.history)-1].files }

func (m *recoveryModel) see(files map[string]string) {
	m.history[len(m.history)-1].until = time.Now()
	m.history = append(m.history, contents{files: files, from: m.began})
}

func (m *recoveryModel) settle() {
	m.Wait(settling, "the app runs where its volume is", func() bool {
		m.skipRetryDelay()
		v := m.volume("data")
		return v.Status == client.VolumeInUse && (v.Transfer == nil || v.Transfer.Outcome != client.OutcomePending) &&
			m.runsOnlyOn(v.Host, m.app)
	})
}

// skipRetryDelay starts an app whose Docker container is newer than a restored backup. Kiosc would wait 3 minutes.
func (m *recoveryModel) skipRetryDelay() {
	if m.State(m.app) == "failed" {
		_, _, _ = m.Try(moment, http.MethodPost, "/containers/api/start/"+m.app, nil)
	}
}

func (m *recoveryModel) live() map[string]string {
	files := make(map[string]string)
	for line := range strings.Lines(m.shell(m.volume("data").Host, "data", "grep -rH . . || true")) {
		name, content, _ := strings.Cut(strings.TrimSpace(line), ":")
		files[path.Base(name)] = content
	}
	return files
}

// read exports a snapshot, which must have the files of its time, and always the same ones.
func (m *recoveryModel) read(s *client.VolumeSnapshot) map[string]string {
	archive := tar.NewReader(strings.NewReader(m.export(s.ID)))
	files := make(map[string]string)
	for header, err := archive.Next(); err != io.EOF; header, err = archive.Next() {
		require.NoError(m, err)
		if content, _ := io.ReadAll(archive); header.Typeflag == tar.TypeReg {
			files[path.Base(header.Name)] = string(content)
		}
	}
	if earlier, known := m.saved[s.ID]; known {
		require.Equal(m, earlier, files)
	}
	require.True(m, slices.ContainsFunc(m.history, func(v contents) bool {
		return (v.until.IsZero() || !v.until.Before(s.Time)) && v.from.Before(s.Time.Add(moment)) &&
			maps.Equal(v.files, files)
	}), "the snapshot %+v has %v", s, files)
	m.saved[s.ID] = files
	return files
}

func (m *recoveryModel) export(snapshot string) string {
	file := filepath.Join(m.TempDir(), "snapshot.tar")
	m.CLI("volume", "export", "Demo", "data", file, "--snapshot", snapshot)
	content, err := os.ReadFile(file)
	require.NoError(m, err)
	return string(content)
}

func (m *recoveryModel) newFile() (name, content string) {
	return fmt.Sprint("file", m.random.IntN(6)), fmt.Sprintf("%016x", m.random.Uint64())
}

func (m *recoveryModel) write() {
	name, content := m.newFile()
	m.shell(m.volume("data").Host, "data", "printf "+content+" >../new; mv ../new "+name+"; sync")
	files := maps.Clone(m.files())
	files[name] = content
	m.see(files)
}

func (m *recoveryModel) snapshot() {
	m.CLI("volume", "snapshot", "Demo", "data")
	require.Equal(m, m.files(), m.read(m.volume("data").RecoveryPoint))
}

func (m *recoveryModel) restore() {
	readable := slices.DeleteFunc(m.volume("data").Snapshots, func(s client.VolumeSnapshot) bool { return s.Damaged })
	if pick := m.random.Uint(); len(readable) > 0 {
		s := readable[pick%uint(len(readable))]
		files := m.read(&s)
		m.CLI("volume", "restore", "Demo", "data", s.ID, "--force")
		m.replaced(files)
	}
}

func (m *recoveryModel) importArchive() {
	name, content := m.newFile()
	m.CLI("volume", "import", "Demo", "data", tarFile(m.TB, name, content), "--force")
	m.replaced(map[string]string{name: content})
}

// replaced checks that the files that the user has just replaced are in a safety snapshot.
func (m *recoveryModel) replaced(with map[string]string) {
	all := m.volume("data").Snapshots
	safety := all[slices.IndexFunc(all, func(s client.VolumeSnapshot) bool { return s.Reason == "safety" })]
	require.Equal(m, m.files(), m.read(&safety))
	m.see(with)
}

// hosts returns the host of the volume with its number, and the other one.
func (m *recoveryModel) hosts() (home string, number int, other string) {
	if m.volume("data").Host == "d1" {
		return "d1", 1, "d2"
	}
	return "d2", 2, "d1"
}

// discardConflict makes the other host a possible target again.
func (m *recoveryModel) discardConflict() {
	_, _, other := m.hosts()
	m.Wait(settling, "the other host has no copy", func() bool {
		if conflicts := m.volume("data").Conflicts; len(conflicts) > 0 && conflicts[0].Reachable {
			m.CLI("volume", "rm", "Demo", "data", "--conflict", other, "--force")
		}
		return len(m.volume("data").Conflicts) == 0 && m.dockerVolume(other, "data") == ""
	})
}

func (m *recoveryModel) move() {
	m.discardConflict()
	_, _, other := m.hosts()
	m.CLI("volume", "move", "Demo", "data", other)
	require.Equal(m, other, m.volume("data").Host)
}

func (m *recoveryModel) failover() {
	m.discardConflict()
	m.Wait(settling, "the volume has a recovery point", func() bool { return m.volume("data").RecoveryPoint != nil })
	warnings := func() int { return strings.Count(strings.Join(m.Log(m.app), "\n"), "Later changes are missing") }
	home, number, other := m.hosts()
	before := warnings()
	m.Machines.Kill(home, testbed.PowerOff)
	m.Agent(number).Kill()
	point := m.volume("data").RecoveryPoint
	m.Wait(settling, "the volume is restored", func() bool { return m.volume("data").Host == other })
	m.Machines.Restart(home)
	m.Agent(number).Start()
	m.settle()
	require.Greater(m, warnings(), before, "the owner is told")
	m.Wait(settling, "the host is back", func() bool {
		conflicts := m.volume("data").Conflicts
		return len(conflicts) == 1 && conflicts[0].Reachable
	})
	m.see(m.read(point))
}

// damage removes or corrupts a file of a repository, and verifies the store.
func (m *recoveryModel) damage() {
	var files []string
	for _, pattern := range []string{"data/*/*", "index/*", "snapshots/*", "keys/*"} {
		found, _ := filepath.Glob(m.store + "/snapshots/*/data/*/" + pattern)
		files = append(files, found...)
	}
	file, corrupt := files[m.random.Uint()%uint(len(files))], m.random.IntN(2) == 0
	fmt.Fprintln(m.Output(), "corrupt:", corrupt, file[strings.LastIndex(file, "/data/"):])
	content, err := os.ReadFile(file)
	require.NoError(m, err)
	require.NoError(m, os.Remove(file))
	if content[len(content)/4] ^= 1; corrupt {
		require.NoError(m, os.WriteFile(file, content, 0o600))
	}
	m.verify()
}

// verify waits for a full verification, whatever it finds, and for the repair.
func (m *recoveryModel) verify() {
	var job client.StoreJob
	_, body, err := m.Try(moment, http.MethodPost, "/kioscadmin/api/store/verify", client.StoreVerifyInput{Full: true})
	require.NoError(m, err)
	require.NoError(m, json.Unmarshal(body, &job), string(body))
	m.Wait(settling, "the store is verified", func() bool {
		m.Get("/kioscadmin/api/store/jobs/"+job.ID, &job)
		return job.Finished != nil
	})
	m.Wait(settling, "the volume is protected again", func() bool {
		v := m.volume("data")
		return !v.Unprotected && v.RecoveryPoint != nil
	})
}

func (m *recoveryModel) backUp() {
	m.backup = filepath.Join(m.TempDir(), "backup")
	m.CLI("backup", m.backup, "--passphrase-file", m.passphrase)
}

// restoreBackup loses the manager, and keeps the hosts and the store.
func (m *recoveryModel) restoreBackup() {
	home, _, _ := m.hosts()
	manager := m.Manager(1)
	program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", manager.PID()))
	require.NoError(m, err)
	manager.Stop()
	require.NoError(m, os.RemoveAll(manager.Dir))
	out, err := exec.Command(program, "restore", m.backup, "--passphrase-file", m.passphrase, "--data-dir", manager.Dir,
		"--name", manager.Name, "--advertise", manager.ClusterAddr()).CombinedOutput()
	require.NoError(m, err, string(out))
	manager.Start()
	m.WaitReady()
	// A successful snapshot proves that the review is complete. Before that, the API can report the backup's state.
	m.WaitWhile(settling, func() string {
		m.skipRetryDelay()
		if m.volume("data").AwaitsDecision {
			fmt.Fprintln(m.Output(), "Kiosc asks which copy to use")
			m.CLI("volume", "use", "Demo", "data", home, "--force")
		}
		path := "/volumes/api/snapshot/" + m.Project() + "/data"
		if status, body, err := m.Try(settling, http.MethodPost, path, client.SnapshotInput{}); status != http.StatusCreated {
			return fmt.Sprintf("a snapshot fails with status %d: %s %v", status, body, err)
		}
		return ""
	})
	require.Equal(m, home, m.volume("data").Host)
	m.verify()
}

func (m *recoveryModel) deleteAndRecover() {
	m.discardConflict()
	m.CLI("container", "stop", m.app, "--wait")
	m.CLI("volume", "rm", "Demo", "data", "--force")
	m.Wait(settling, "the volume is deleted", func() bool {
		return m.dockerVolume("d1", "data")+m.dockerVolume("d2", "data") == ""
	})
	m.CLI("volume", "restore", "Demo", "data")
	m.CLI("container", "start", m.app, "--wait")
}
