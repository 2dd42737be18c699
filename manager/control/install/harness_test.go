package install_test

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob"
	"kiosc/cluster/blob/dir"
	"kiosc/cluster/bundle"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/control/install"
	"kiosc/manager/managertest"
)

const (
	patience = time.Minute
	poll     = 5 * time.Millisecond
)

var image = transfer.ImageResult{ID: "sha256:1", Digest: "sha256:a"}

// fixture has a real state, content store and transfer protocol. Only the agent's work is simulated.
type fixture struct {
	*testing.T
	*install.Installer
	node *managertest.Node
	// stop ends the executor, as a leader change does.
	stop     func()
	content  dir.Store
	bundles  *bundlestore.Store
	settings install.Settings
	// command is what the simulated agent does. By default, it succeeds with the lock file as the only file.
	command func(context.Context, *run) transfer.InstallResult

	// unenforced is why the host cannot enforce egress policies.
	unenforced error

	mu   sync.Mutex
	runs []*run
}

// run is an installation as the agent sees it.
type run struct {
	transfer.Install
	lock    string
	output  io.Writer
	files   []tar.Header // a regular file has its entry in content, or else the lock file's content
	content map[string]string
	// adopted is the manager's response to the files of a build.
	adopted string
}

func newFixture(t *testing.T) *fixture { return newFixtureAt(t, state.KnownLevel) }

func newFixtureAt(t *testing.T, level state.FeatureLevel) *fixture {
	t.Parallel()
	f := &fixture{T: t, node: managertest.NewNode(t), content: dir.Store{Root: t.TempDir()}}
	f.bundles = bundlestore.New(bundlestore.Config{
		Node:    f.node,
		Content: func(context.Context) (blob.Store, error) { return f.content, nil },
		Dir:     t.TempDir(),
		Logger:  slog.New(slog.DiscardHandler),
	})
	f.Installer = install.New(install.Config{
		Node:             f.node,
		Operations:       f.node.Operations,
		Hosts:            hosts{f},
		Bundles:          f.bundles,
		Settings:         func() install.Settings { return f.settings },
		AwaitEnforcement: func(context.Context, string) error { return f.unenforced },
	})
	f.do(&state.FeatureLevelReached{Level: level})
	f.do(&state.UserCreated{User: state.User{ID: "u1", Name: "ana", Active: true}})
	f.do(&state.NodeRegistered{Node: state.Node{ID: "n1", Name: "n1", Role: state.AgentNode}})
	if level >= state.Level7 {
		f.setHost("n1", "amd64")
	}
	for _, id := range []string{"p1", "p2", "p3"} {
		f.do(&state.ProjectCreated{Project: state.Project{ID: id, Title: id, Type: state.TypeProject}, Owner: "u1"})
	}
	f.stop = f.node.RunOperations()
	return f
}

// setHost registers a Docker host. One without an architecture has an older agent.
func (f *fixture) setHost(id, architecture string) {
	f.do(&state.NodeRegistered{Node: state.Node{ID: id, Name: id, Role: state.AgentNode, Architecture: architecture}})
}

func (f *fixture) do(c state.Command) {
	f.Helper()
	f.node.Do(c)
}

func (f *fixture) view(read func(*state.Tx) error) {
	f.Helper()
	f.node.View(read)
}

type hosts struct{ *fixture }

func (h hosts) Run(ctx context.Context, _ string, call transfer.Call) error {
	handlers := make(transfer.Handlers)
	transfer.Handle(handlers, h.install)
	transfer.Handle(handlers, func(ctx context.Context, t *transfer.Task,
		job transfer.BuildEnvironment) (transfer.InstallResult, error) {
		return h.run(ctx, t, job.Install, true)
	})
	agent, manager := net.Pipe()
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { _ = handlers.Serve(h.Context(), agent) })
	return call.Run(ctx, manager, nil)
}

func (h hosts) install(ctx context.Context, t *transfer.Task, job transfer.Install) (transfer.InstallResult, error) {
	return h.run(ctx, t, job, false)
}

func (h hosts) run(ctx context.Context, t *transfer.Task, job transfer.Install,
	builds bool) (r transfer.InstallResult, _ error) {
	open := func(kind byte) (*transfer.Stream, error) {
		s, err := t.Open(ctx)
		if err == nil {
			_, err = s.Write([]byte{kind})
		}
		return s, err
	}
	output, err := open(transfer.InstallOutput)
	if err != nil {
		return r, err
	}
	lock, err := io.ReadAll(output)
	this := &run{Install: job, lock: string(lock), output: output, content: make(map[string]string)}
	h.mu.Lock()
	if h.runs = append(h.runs, this); builds {
		this.addEnvironment(len(h.runs))
	} else {
		this.add("lock", this.lock)
	}
	h.mu.Unlock()
	if h.command != nil {
		r = h.command(ctx, this)
	}
	if err != nil || r != (transfer.InstallResult{}) {
		return r, err
	}
	files, err := open(transfer.InstallFiles)
	if err != nil {
		return r, err
	}
	archive := tar.NewWriter(files)
	for _, header := range append([]tar.Header{{Name: "kiosc-deps/", Typeflag: tar.TypeDir}}, this.files...) {
		content := cmp.Or(this.content[header.Name], this.lock)
		if header.Typeflag == tar.TypeReg {
			header.Size = int64(len(content))
		}
		err = errors.Join(err, archive.WriteHeader(&header))
		_, written := io.WriteString(archive, content[:header.Size])
		err = errors.Join(err, written)
	}
	if err = errors.Join(err, archive.Close()); err == nil && builds {
		var id []byte
		_ = files.CloseWrite()
		id, err = io.ReadAll(files)
		this.adopted = string(id)
	}
	return r, err
}

func (r *run) add(name, content string) {
	name = "kiosc-deps/" + name
	r.files, r.content[name] = append(r.files, tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o755}), content
}

func (f *fixture) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.runs)
}

// upload stores code from pairs of a name and a content.
func (f *fixture) upload(project string, pairs ...string) string {
	f.Helper()
	spool, err := f.bundles.NewSpool()
	require.NoError(f, err)
	defer spool.Close()
	var files []bundle.File
	for i := 0; i < len(pairs); i += 2 {
		content, err := spool.Add(strings.NewReader(pairs[i+1]))
		require.NoError(f, err)
		files = append(files, bundle.File{Path: pairs[i], Size: content.Size, Digest: content.Digest})
	}
	index, err := bundle.NewIndex(files)
	require.NoError(f, err)
	b, err := f.bundles.PutCode(f.Context(), project, index, spool, nil)
	require.NoError(f, err)
	f.do(&state.BundleStored{Bundle: b})
	return b.ID
}

// create adds an app with a lock file, and requests its start.
func (f *fixture) create(project, id, lock string, change ...func(*spec.Spec)) {
	f.Helper()
	s := spec.Spec{
		Title:          id,
		Repository:     "python",
		Tag:            "3",
		Port:           80,
		Timeout:        60,
		InactivityDays: 7,
		Bundle:         f.upload(project, "app.py", id, "requirements.txt", lock),
		BundlePath:     "/srv/app",
		LockFile:       "requirements.txt",
		InstallCommand: `install "$KIOSC_LOCK_FILE"`,
	}
	for _, one := range change {
		one(&s)
	}
	now := time.Now()
	f.do(&state.ContainerCreated{User: "ana",
		Container: state.FlatContainer{ID: id, Project: project, Spec: s, CreatedAt: now, ModifiedAt: now}})
	f.do(&state.ActionRequested{Container: id, Action: state.Start, Time: time.Now()})
}

func (f *fixture) update(id string, restores uint64, change func(*spec.Spec)) {
	f.Helper()
	update := &state.ContainerUpdated{Container: id, Restores: restores, Time: time.Now()}
	f.view(func(tx *state.Tx) error {
		c, _, err := tx.Container(id)
		update.Spec, update.Seen = c.Spec, c.ModifiedAt
		return err
	})
	change(&update.Spec)
	f.do(update)
}

// pending places the instances of a container that wait for their start.
func (f *fixture) pending(id string) (list []*state.Instance) {
	f.Helper()
	var all []state.Instance
	read := func(tx *state.Tx) (err error) {
		all, err = tx.InstancesOf(id)
		return err
	}
	f.view(read)
	for _, in := range all {
		if in.Node == "" {
			f.do(&state.ContainerPlaced{Container: in.ID, Generation: in.Status.Generation, Node: "n1"})
		}
	}
	f.view(read)
	for _, in := range all {
		if in.Status.Starting() {
			list = append(list, &in)
		}
	}
	require.NotEmpty(f, list)
	return list
}

func (f *fixture) ensure(id string) (state.Bundle, bool, error) {
	return f.Ensure(f.Context(), "n1", f.pending(id)[0], image, func(msg.Text, int) {})
}

// start completes the pending start of a container with an image, and returns the ID of its dependencies.
func (f *fixture) start(id string, image transfer.ImageResult) string {
	f.Helper()
	in := f.pending(id)[0]
	b, _, err := f.Ensure(f.Context(), "n1", in, image, func(msg.Text, int) {})
	require.NoError(f, err)
	f.do(&state.ContainerReported{Container: in.ID, Node: "n1", Generation: in.Status.Generation, Seq: 1, Done: true,
		State: state.Running, DockerID: "d", ImageID: image.ID, ImageDigest: image.Digest, Time: time.Now()})
	return b.ID
}

func (f *fixture) revisions(id string) (list []state.Revision) {
	f.Helper()
	f.view(func(tx *state.Tx) error {
		c, _, err := tx.Container(id)
		list, _ = tx.RevisionsOf(&c)
		return err
	})
	return list
}

// recorded returns the dependencies of a container's revisions, newest first.
func (f *fixture) recorded(id string) (ids []string) {
	for _, r := range f.revisions(id) {
		ids = append(ids, r.Dependencies)
	}
	return ids
}

func (f *fixture) stored() (ids []string) {
	f.view(func(tx *state.Tx) error {
		return tx.EachBundle("", func(b state.Bundle) bool {
			if b.Kind == state.DependenciesBundle {
				ids = append(ids, b.ID)
			}
			return true
		})
	})
	return ids
}

func (f *fixture) log(id string) string {
	var text strings.Builder
	f.view(func(tx *state.Tx) error {
		entries, _, err := tx.LogTail(id, 100_000)
		for _, e := range entries {
			text.WriteString(e.Text + "\n")
		}
		return err
	})
	return text.String()
}
