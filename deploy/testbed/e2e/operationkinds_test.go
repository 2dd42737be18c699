//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/oci"
	"kiosc/deploy/testbed"
	"kiosc/manager/client"
	"kiosc/manager/node/contentstore"
)

// operationCases has a case for each registered kind. TestOperations_SurviveFaults calls prepare once per fault, with
// a name that is new each time.
var operationCases = map[string]operationCase{
	"install":       {event: "container_install", prepare: prepareInstall},
	"publish":       {event: "publish_version", prepare: preparePublish},
	"snapshot":      {event: "volume_snapshot", prepare: prepareSnapshot},
	"store-migrate": {event: "store_migrate", prepare: prepareMigration, alone: true},
	"store-verify":  {event: "store_verify", prepare: prepareVerification},
	"task":          {event: "task_run", prepare: prepareTask, repeatConflicts: true},
}

type operationCase struct {
	// event is the name of the kind's timeline event.
	event   string
	prepare func(s *operationSite, name string) heldWork
	// alone is set if the kind cannot run together with the others.
	alone bool
	// repeatConflicts is set if a repeated request is refused instead of joining the operation.
	repeatConflicts bool
}

// heldWork is work that stops halfway until it is released.
type heldWork struct {
	hold interface {
		// Begin is called before the first request, once all cases are prepared.
		Begin()
		// Held reports whether the work is waiting now.
		Held() bool
		// Release is called repeatedly until the operation has finished.
		Release()
	}
	// request asks for the work. It may wait for the outcome.
	request func(context.Context, *client.Client) error
	// joined reports whether a repeated request has reached the operation. It is needed only if that happens after the
	// response.
	joined func(*testbed.Manager) bool
	// effects returns how often the work has taken effect, according to a manager.
	effects func(*testbed.Manager) int
}

func once(happened bool) int {
	if happened {
		return 1
	}
	return 0
}

func accesses(r *http.Request, method, part string) bool {
	return r.Method == method && strings.Contains(r.URL.Path, part)
}

func lists(r *http.Request, suffix string) bool {
	return strings.HasSuffix(r.URL.Query().Get("prefix"), suffix)
}

// upload stores a new bundle of code, and returns its ID.
func (s *operationSite) upload(content string) string {
	b, err := apiOf(s.Manager(1)).UploadBundleArchive(s.Context(), s.project, "index.html", strings.NewReader(content))
	require.NoError(s, err)
	return b.ID
}

// write adds a file to an app's volume, so that the content store lacks the volume's data.
func (s *operationSite) write(app, name string) {
	file := filepath.Join(s.TempDir(), name)
	require.NoError(s, os.WriteFile(file, []byte(name), 0o644))
	s.docker("cp", file, s.docker("ps", "-q", "--filter", "label=kiosc.container="+app)+":/data")
}

// prepareSnapshot holds restic's second pass, during which the app is paused.
func prepareSnapshot(s *operationSite, name string) heldWork {
	app := s.appWithVolume("saved")
	s.write(app, name)
	consistent := func(m *testbed.Manager) (n int) {
		v, err := apiOf(m).Volume(s.Context(), s.project, "saved")
		require.NoError(s, err)
		require.Empty(s, v.SnapshotProblem)
		for _, snapshot := range v.Snapshots {
			require.True(s, snapshot.Consistent, "the app was paused for the snapshot %s", snapshot.ID)
		}
		return len(v.Snapshots)
	}
	before := consistent(s.Manager(1))
	return heldWork{
		hold: s.gate.NewHold(func(r *http.Request) bool {
			if _, file, _ := strings.Cut(r.URL.Path, "/saved/"); r.Method != http.MethodPut ||
				!strings.Contains(file, "/snapshots/") {
				return false
			}
			paused, err := exec.Command("docker", "ps", "-q", "--filter", "label=kiosc.container="+app, "--filter",
				"status=paused").Output()
			return err == nil && len(paused) > 0
		}),
		request: func(ctx context.Context, c *client.Client) error {
			_, err := c.SnapshotVolume(ctx, s.project, "saved", client.SnapshotInput{})
			return err
		},
		effects: func(m *testbed.Manager) int { return consistent(m) - before },
	}
}

// preparePublish holds the upload of the volume's files.
func preparePublish(s *operationSite, name string) heldWork {
	app := s.appWithVolume("cited")
	s.write(app, name)
	return heldWork{
		hold: s.gate.NewHold(func(r *http.Request) bool { return accesses(r, http.MethodPut, oci.Prefix) }),
		request: func(ctx context.Context, c *client.Client) error {
			_, err := c.Publish(ctx, app, client.PublishInput{Name: name}, nil)
			return err
		},
		effects: func(m *testbed.Manager) (n int) {
			versions, err := apiOf(m).Versions(s.Context(), app)
			require.NoError(s, err)
			for _, v := range versions {
				n += once(v.Name == name)
			}
			return n
		},
	}
}

// prepareTask holds garbage collection while it measures the store.
func prepareTask(s *operationSite, _ string) heldWork {
	lastRun := func(m *testbed.Manager) (run client.TaskRun) {
		all, err := apiOf(m).Tasks(s.Context())
		require.NoError(s, err)
		for _, task := range all {
			if task.Name == contentstore.CollectTask && task.Last != nil {
				run = *task.Last
			}
		}
		require.Empty(s, run.Error)
		return run
	}
	before := lastRun(s.Manager(1))
	return heldWork{
		hold: s.gate.NewHold(func(r *http.Request) bool { return lists(r, oci.Prefix) }),
		request: func(ctx context.Context, c *client.Client) error {
			_, err := c.RunTask(ctx, contentstore.CollectTask)
			return err
		},
		effects: func(m *testbed.Manager) int { return once(lastRun(m).At.After(before.At)) },
	}
}

// prepareVerification holds the check of a bundle that nothing else reads. The effect is the report.
func prepareVerification(s *operationSite, name string) heldWork {
	key := oci.Key(s.upload("verified " + name))
	return heldWork{
		hold: s.gate.NewHold(func(r *http.Request) bool { return accesses(r, http.MethodHead, key) }),
		request: func(ctx context.Context, c *client.Client) error {
			_, err := c.VerifyStore(ctx, client.StoreVerifyInput{})
			return err
		},
		effects: func(m *testbed.Manager) int {
			all, err := apiOf(m).Operations(s.Context(), client.OperationFilter{All: true, Kind: "store-verify"})
			require.NoError(s, err)
			report, err := apiOf(m).StoreJob(s.Context(), all[0].ID)
			require.NoError(s, err)
			require.Empty(s, report.Problems)
			return once(report.Finished != nil && report.Error == "")
		},
	}
}

// prepareMigration holds the second pass, during which the store is read-only. Each pass lists what it has copied.
func prepareMigration(s *operationSite, name string) heldWork {
	destination, section := "s3://kiosc/"+name, name+"/"+oci.Prefix
	var copying atomic.Bool
	var passes atomic.Int32
	return heldWork{
		hold: s.gate.NewHold(func(r *http.Request) bool {
			if accesses(r, http.MethodPut, section) {
				copying.Store(true)
			}
			return copying.Load() && lists(r, section) && passes.Add(1) > 1
		}),
		request: func(ctx context.Context, c *client.Client) error {
			_, err := c.MigrateStore(ctx, client.StoreMigrateInput{Destination: destination})
			return err
		},
		effects: func(m *testbed.Manager) int {
			status, err := apiOf(m).Store(s.Context())
			require.NoError(s, err)
			return once(status.Location == destination)
		},
	}
}

// prepareInstall holds the install command. Each request starts another app that needs the same dependencies.
func prepareInstall(s *operationSite, name string) heldWork {
	bundle := s.upload("installed " + name)
	var apps [2]string
	for i := range apps {
		apps[i] = s.Create(fmt.Sprint("Installed ", name, " ", i), map[string]any{
			"repository":      "kiosc-e2e/apps",
			"command":         "tail -f " + installedFile,
			"bundle":          bundle,
			"bundle_path":     "/srv/app",
			"install_command": fmt.Sprintf("until [ -e %s ]; do sleep 0.2; done # %s", installedFile, name),
		})
	}
	var started atomic.Int32
	return heldWork{
		hold: installHold{s},
		request: func(ctx context.Context, c *client.Client) error {
			return c.ContainerAction(ctx, apps[started.Add(1)-1], client.ActionStart)
		},
		joined: func(m *testbed.Manager) bool {
			second, err := apiOf(m).Container(s.Context(), apps[1])
			require.NoError(s, err)
			return second.Step != nil && strings.Contains(*second.Step, "Waiting for another instance")
		},
		effects: func(m *testbed.Manager) (n int) {
			for _, app := range apps[:started.Load()] {
				n += strings.Count(strings.Join(m.Log(app), "\n"), " of dependencies in ")
			}
			for _, app := range apps[:started.Load()] {
				if m.State(app) != map[int]string{0: "failed", 1: "running"}[n] {
					return -1 // the start and its log disagree, at least for now
				}
			}
			return n
		},
	}
}

const installedFile = "/kiosc-deps/installed"

// installHold controls install commands that wait for installedFile.
type installHold struct{ *operationSite }

func (h installHold) running() []string {
	return strings.Fields(h.owned("ps", "--quiet", "--filter", "name=kiosc-install-"))
}

func (installHold) Begin() {} // the command always waits

func (h installHold) Held() bool { return len(h.running()) > 0 }

func (h installHold) Release() {
	for _, id := range h.running() {
		_ = exec.Command("docker", "exec", id, "touch", installedFile).Run() // the command may just have exited
	}
}
