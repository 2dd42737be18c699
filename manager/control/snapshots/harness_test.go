package snapshots_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
	"kiosc/manager/control/snapshots"
	"kiosc/manager/managertest"
	"kiosc/manager/node/contentstore"
	"kiosc/manager/node/disk"
	"kiosc/manager/service"
	"kiosc/manager/service/timeline"
)

// fixture is a leader with a real content store, and a Docker host whose behavior each test chooses.
type fixture struct {
	*managertest.Site
	*snapshots.Controller
	content     *contentstore.Service
	dir         string
	settings    atomic.Pointer[snapshots.Settings]
	scheduled   atomic.Bool
	unreachable atomic.Bool
	capable     atomic.Pointer[map[string]bool]
	warnings    atomic.Pointer[[]msg.Text]
	// host runs a job with the URL of its repository.
	host atomic.Pointer[func(ctx context.Context, url string, job transfer.Job) error]
	// result is what the host says about each snapshot.
	result atomic.Pointer[transfer.SnapshotResult]
	jobs   atomic.Int32
	// resign ends the leadership and waits for that.
	resign func()
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{Site: managertest.New(t, service.Config{}), dir: t.TempDir()}
	f.Fill()
	f.start()
	return f
}

func (f *fixture) start() {
	logger := slog.New(slog.NewTextHandler(f.T.Output(), nil))
	f.settings.Store(new(snapshots.Defaults))
	f.warnings.Store(new([]msg.Text))
	f.capable.Store(new(map[string]bool))
	f.behave(uploadJunk)
	f.result.Store(&transfer.SnapshotResult{Files: 1, Bytes: 100, Unchanged: true})
	f.content = contentstore.New(contentstore.Config{
		Node:      f.Node.Node,
		Keys:      pki.NewKeyring(pki.Keys{make(pki.Key, 32)}),
		Disk:      disk.New(f.dir, disk.Threshold{Bytes: 1}, func() (int64, error) { return 0, nil }, logger),
		ClusterID: "cluster",
		DataDir:   f.dir,
		Settings: func() contentstore.Settings {
			return contentstore.Settings{ScheduledSnapshots: f.scheduled.Load(), BackupLife: time.Hour}
		},
		Logger: logger,
	})
	f.Controller = snapshots.New(snapshots.Config{
		Node:       f.Node.Node,
		Operations: f.Operations,
		Content:    f.content,
		Hosts:      f,
		Retention: func() (snapshots.Retention, error) {
			keep, err := f.content.Retention()
			return snapshots.Retention{Uploads: keep.Uploads, InBackup: keep.InBackup}, err
		},
		HostWarnings: func(string) []msg.Text { return *f.warnings.Load() },
		CapableHosts: func() map[string]bool { return *f.capable.Load() },
		Settings:     func() snapshots.Settings { return *f.settings.Load() },
		ClockRight:   func() bool { return true },
		Logger:       logger,
	})
	var running sync.WaitGroup
	f.T.Cleanup(running.Wait)
	running.Go(func() { _ = f.content.Run(f.T.Context()) })
	f.wait("the store is available", func() bool { return f.Off() == nil })
	f.lead()
}

func (f *fixture) lead() {
	ctx, cancel := context.WithCancel(f.T.Context())
	var leading sync.WaitGroup
	leading.Go(func() { f.Controller.Lead(ctx) })
	f.resign = func() {
		cancel()
		leading.Wait()
	}
	f.T.Cleanup(f.resign)
}

func (f *fixture) behave(host func(ctx context.Context, url string, job transfer.Job) error) {
	f.host.Store(&host)
}

func (f *fixture) set(change func(*snapshots.Settings)) {
	s := *f.settings.Load()
	change(&s)
	f.settings.Store(&s)
}

func (f *fixture) wait(what string, ok func() bool) {
	f.T.Helper()
	require.Eventually(f.T, ok, time.Minute, 20*time.Millisecond, what)
}

func (f *fixture) Reachable(string) (reachable, shuttingDown bool) {
	return !f.unreachable.Load(), false
}

// Run is the agent's side of a job. As in the helper container, the repository appears on a loopback port.
func (f *fixture) Run(ctx context.Context, _ string, call transfer.Call) error {
	f.jobs.Add(1)
	serve := func(ctx context.Context, task *transfer.Task) (transfer.SnapshotResult, error) {
		stream, err := task.Open(ctx)
		if err != nil {
			return transfer.SnapshotResult{}, err
		}
		session := transfer.RepositorySession(stream, false)
		defer session.Close()
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return transfer.SnapshotResult{}, err
		}
		defer listener.Close()
		go func() {
			for local, err := listener.Accept(); err == nil; local, err = listener.Accept() {
				if remote, err := session.Open(); err == nil {
					go func() { io.Copy(remote, local); remote.Close() }()
					go func() { io.Copy(local, remote); local.Close() }()
				}
			}
		}()
		return *f.result.Load(), (*f.host.Load())(ctx, "http://"+listener.Addr().String()+"/", call.Job)
	}
	h := make(transfer.Handlers)
	transfer.Handle(h, func(ctx context.Context, t *transfer.Task, _ transfer.TakeSnapshot) (any, error) {
		return serve(ctx, t)
	})
	transfer.Handle(h, func(ctx context.Context, t *transfer.Task, _ transfer.RestoreSnapshot) (any, error) {
		return serve(ctx, t)
	})
	manager, agent := net.Pipe()
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { _ = h.Serve(context.Background(), agent) })
	return call.Run(ctx, manager, nil)
}

func nameOf(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}

// send returns the status of a request, or 0.
func send(method, url string, body []byte) int {
	request, _ := http.NewRequest(method, url, bytes.NewReader(body))
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

func upload(url, dir string) error {
	content := []byte(rand.Text())
	if status := send(http.MethodPost, url+dir+"/"+nameOf(content), content); status != http.StatusOK {
		return fmt.Errorf("status %d", status)
	}
	return nil
}

// uploadJunk stands in for restic in tests of the bookkeeping, because each start of restic takes a second.
func uploadJunk(_ context.Context, url string, _ transfer.Job) error {
	if err := upload(url, "data"); err != nil {
		return err
	}
	return upload(url, "snapshots")
}

// app starts a container with a volume of the same name.
func (f *fixture) app(name string) (string, state.VolumeRef) {
	id := f.Container(name)
	f.Edit(id, func(s *spec.Spec) { s.Volumes = []spec.VolumeMount{{Name: name, Path: "/data"}} })
	f.Report(id, state.Running)
	return id, state.VolumeRef{Project: f.Project, Name: name}
}

func (f *fixture) act(id string, action state.Action, result state.State) {
	f.Do(&state.ActionRequested{Container: id, Action: action, User: "owner", Time: time.Now().UTC()})
	f.Report(id, result)
}

// junkRepository gives a volume a repository that needs no restic to be created, and returns its directory.
func (f *fixture) junkRepository(v state.VolumeRef) string {
	r := f.Do(&state.SnapshotRepositoryCreated{ID: uuid.NewString(), Volume: v}).(state.SnapshotRepository)
	dir := f.dirOf(v, r.ID)
	require.NoError(f.T, os.MkdirAll(dir, 0o700))
	require.NoError(f.T, os.WriteFile(filepath.Join(dir, "config"), []byte("junk"), 0o600))
	return dir
}

func (f *fixture) dirOf(v state.VolumeRef, repository string) string {
	return filepath.Join(f.dir, "store", snapshots.Prefix, v.Project, v.Name, repository)
}

func (f *fixture) take(v state.VolumeRef) state.Snapshot {
	f.T.Helper()
	s, err := f.request(f.T.Context(), v, "")
	require.NoError(f.T, err)
	f.wait("the retention is applied", func() bool { return !f.Cleaning(s.Repository) })
	return s
}

// request takes a snapshot for a user ID, which is empty for an operator.
func (f *fixture) request(ctx context.Context, v state.VolumeRef, user string) (state.Snapshot, error) {
	a := auth.Actor{User: state.User{ID: user, Name: user}}
	e := timeline.NewEvent(a, timeline.AppVolumes, v.Project, "volume_snapshot",
		"take a snapshot of the volume {volume}")
	return f.Take(ctx, a, v, false, e)
}

func (f *fixture) collect() {
	f.T.Helper()
	require.NoError(f.T, f.Collect(f.T.Context()))
}

// query runs a query of the state.
func query[A, R any](f *fixture, method func(*state.Tx, A) (R, error), argument A) (result R) {
	f.T.Helper()
	f.View(func(tx *state.Tx) (err error) {
		result, err = method(tx, argument)
		return err
	})
	return result
}

func (f *fixture) record(v state.VolumeRef) state.SnapshotRepository {
	return query(f, (*state.Tx).CurrentRepository, v)
}

func (f *fixture) ids(v state.VolumeRef) (ids []string) {
	for _, s := range query(f, (*state.Tx).SnapshotsOf, v) {
		ids = append(ids, s.ID)
	}
	return ids
}

// files returns the content of the files below a directory, by path.
func files(dir string) map[string]string {
	all := make(map[string]string)
	_ = filepath.WalkDir(dir, func(path string, _ os.DirEntry, _ error) error {
		if content, err := os.ReadFile(path); err == nil {
			all[path] = string(content)
		}
		return nil
	})
	return all
}
