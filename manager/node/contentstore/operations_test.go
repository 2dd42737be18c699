package contentstore_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/node/contentstore"
	"kiosc/manager/node/disk"
	"kiosc/manager/service/timeline"
)

// fixture is a content store with one note, on a cluster of one.
type fixture struct {
	*managertest.Node
	*testing.T
	content        *contentstore.Service
	dir            string
	stopOperations func()
	verifications  atomic.Int32
	budget         atomic.Int64
	// release ends verifications, which report 500 long problems.
	release chan struct{}
}

func newFixture(t *testing.T, level state.FeatureLevel, more ...contentstore.Section) *fixture {
	t.Parallel()
	f := &fixture{Node: managertest.NewNode(t), T: t, dir: t.TempDir(), release: make(chan struct{})}
	f.Do(&state.ClusterInitialized{Cluster: state.Cluster{ID: uuid.NewString(), CreatedAt: time.Now().UTC()}})
	f.Do(&state.FeatureLevelReached{Level: level})
	logger, data := slog.New(slog.DiscardHandler), t.TempDir()
	f.content = contentstore.New(contentstore.Config{
		Node:       f.Node.Node,
		Keys:       pki.NewKeyring(pki.Keys{make(pki.Key, 32)}),
		Disk:       disk.New(data, disk.Threshold{Bytes: 1}, func() (int64, error) { return 0, nil }, logger),
		ClusterID:  "cluster",
		DataDir:    data,
		Operations: f.Operations,
		Settings: func() contentstore.Settings {
			return contentstore.Settings{Location: f.dir, VerifyBudget: f.budget.Load()}
		},
		Logger: logger,
	})
	f.content.Register(contentstore.Section{Prefix: "notes/", Verify: f.verify})
	for _, section := range more {
		f.content.Register(section)
	}
	var running sync.WaitGroup
	running.Go(func() { f.content.Run(t.Context()) })
	t.Cleanup(running.Wait)
	f.stopOperations = f.RunOperations()
	f.awaitWritable()
	return f
}

func (f *fixture) verify(ctx context.Context, _ blob.Store, _ bool, report func(msg.Text)) error {
	for range 500 {
		report(msg.Verbatim(strings.Repeat("x", 1000)))
	}
	f.verifications.Add(1)
	select {
	case <-f.release:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *fixture) await(what string, ok func() bool) {
	f.Helper()
	require.Eventually(f.T, ok, managertest.Patience, 10*time.Millisecond, what)
}

func (f *fixture) awaitWritable() {
	f.Helper()
	f.await("the store is writable", func() bool {
		store, err := f.content.Store()
		return err == nil && store.Put(f.Context(), "notes/a", strings.NewReader("a"), -1) == nil
	})
}

func (f *fixture) result(id string) client.StoreJob {
	f.Helper()
	_, err := f.Operations.Wait(f.Context(), id, nil)
	require.NoError(f.T, err)
	out, err := f.content.Progress(f.Context(), id)
	require.NoError(f.T, err)
	require.NotNil(f.T, out.Finished)
	return out
}

func (f *fixture) cancel(id string) {
	status, err := f.Operations.Get(f.Context(), id)
	require.NoError(f.T, err)
	require.NoError(f.T, f.Operations.Cancel(f.Context(), &status, "ben"))
}

func (f *fixture) record() (record state.ContentStore) {
	f.View(func(tx *state.Tx) (err error) {
		record, err = tx.ContentStore()
		return err
	})
	return record
}

// interruptedMigration leaves the state as a manager does that crashes in the last phase of a migration.
func (f *fixture) interruptedMigration(to string) string {
	f.stopOperations()
	started, err := f.content.Migrate(f.Context(), auth.Operator(), to, event())
	require.NoError(f.T, err)
	was := f.record()
	f.Do(&state.ContentStoreSet{WasID: was.ID, ID: was.ID, Location: was.Location, FrozenBy: f.ID()})
	return started.ID
}

func event() state.Event {
	return timeline.NewEvent(auth.Operator(), timeline.AppAdmin, "", "store_test", "use the store")
}

func TestVerification_ResumesAndExcludesOthers(t *testing.T) {
	f := newFixture(t, state.KnownLevel)
	started, err := f.content.Verify(t.Context(), auth.Operator(), false, event())
	require.NoError(t, err)
	f.await("it runs", func() bool { return f.verifications.Load() == 1 })
	repeated, err := f.content.Verify(t.Context(), auth.Operator(), false, event())
	require.NoError(t, err)
	require.Equal(t, started.ID, repeated.ID)
	require.Equal(t, 500, repeated.ProblemCount, "the partial result")
	_, err = f.content.Verify(t.Context(), auth.Operator(), true, event())
	require.ErrorContains(t, err, "is being verified or migrated")
	_, err = f.content.Migrate(t.Context(), auth.Operator(), t.TempDir(), event())
	require.ErrorContains(t, err, "is being verified or migrated")

	f.stopOperations()
	close(f.release)
	f.RunOperations()
	out := f.result(started.ID)
	require.Contains(t, out.Error, "Missing or damaged items in the content store: 500.")
	require.Equal(t, 500, out.ProblemCount)
	require.Greater(t, len(out.Problems), 50)
}

func TestMigration_ResumesWhileFrozen(t *testing.T) {
	f, to := newFixture(t, state.KnownLevel), t.TempDir()
	id := f.interruptedMigration(to)
	status, err := f.Operations.Get(t.Context(), id)
	require.NoError(t, err)
	require.Empty(t, status.Manager, "any leader can run it")
	repeated, err := f.content.Migrate(t.Context(), auth.Operator(), to, event())
	require.NoError(t, err)
	require.Equal(t, id, repeated.ID)

	stop := f.RunOperations()
	f.await("the store is switched", func() bool { return f.record().Location == to })
	stop()
	f.RunOperations()
	require.Empty(t, f.result(id).Error)
	require.FileExists(t, filepath.Join(to, "notes/a"))
	f.awaitWritable()
}

func TestMigration_CanceledWhileFrozen(t *testing.T) {
	f := newFixture(t, state.KnownLevel)
	id := f.interruptedMigration(t.TempDir())
	f.cancel(id)
	f.RunOperations()
	require.Equal(t, "The operation was canceled.", f.result(id).Error)
	f.awaitWritable()
	require.Equal(t, f.dir, f.record().Location)
}

func TestMigration_RejectsCredentials(t *testing.T) {
	f := newFixture(t, state.KnownLevel)
	for _, to := range []string{"s3://id:secret@bucket", "s3://id:se/cret@bucket/a", "s3://bucket/a?secretKey=b"} {
		_, err := f.content.Migrate(t.Context(), auth.Operator(), to, event())
		require.ErrorContains(t, err, "must not contain credentials", to)
	}
	_, err := f.content.Migrate(t.Context(), auth.Operator(), "s3://tenant:bucket/a", event())
	require.ErrorContains(t, err, "This manager has no credentials")
	list, err := f.Operations.List(t.Context(), true)
	require.NoError(t, err)
	require.Empty(t, list)
}

func TestMigration_ForAnOlderManager(t *testing.T) {
	f, to := newFixture(t, 6), t.TempDir()
	call := func(method, body string, out any) {
		response, err := f.content.Serve(t.Context(), method, []byte(body))
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(response, out))
	}
	var started client.StoreJob
	call("store-start", `{"Kind": "migrate", "Full": false, "Destination": "`+to+`"}`, &started)
	require.Empty(t, f.result(started.ID).Error)
	var list []client.StoreJob
	call("store-jobs", "{}", &list)
	require.Len(t, list, 1)
	require.Equal(t, started.ID, list[0].ID)
	require.EqualValues(t, 1, list[0].Copied)
	require.Equal(t, to, f.record().Location)
	f.await("the marker is complete", func() bool {
		marker, err := os.ReadFile(filepath.Join(to, "kiosc-store.json"))
		return err == nil && !strings.Contains(string(marker), "incomplete")
	})
}
