package recovery_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob"
	"kiosc/cluster/state"
	"kiosc/manager/control/recovery"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/site"
)

// fixture is a real state with a store whose condition each test sets.
type fixture struct {
	*managertest.Site
	off      error
	vanished []state.Snapshot
	backups  []time.Time
	stored   site.StoredBackups
	taken    int
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{Site: managertest.New(t, service.Config{}), backups: []time.Time{time.Now()}}
	f.Fill()
	return f
}

func (f *fixture) Off() error                                         { return f.off }
func (f *fixture) Interval() time.Duration                            { return time.Hour }
func (f *fixture) Vanished(context.Context) ([]state.Snapshot, error) { return f.vanished, nil }

func (f *fixture) reporter() *recovery.Reporter {
	return &recovery.Reporter{
		State:     f.Store(),
		Store:     func() (blob.Store, error) { return f.Content, f.off },
		Snapshots: f,
		Backups:   func(context.Context) (site.StoredBackups, error) { return f.stored, nil },
		Retained:  func() ([]time.Time, error) { return f.backups, nil },
	}
}

func (f *fixture) report() (r *site.Recovery, exceptions map[string]string) {
	r, err := f.reporter().Report(f.T.Context())
	require.NoError(f.T, err)
	exceptions = make(map[string]string)
	for _, e := range r.Exceptions {
		require.NotEmpty(f.T, e.Remedy)
		exceptions[e.Kind+" "+e.Name] = e.Problem.String()
	}
	return r, exceptions
}

// metrics returns the values by name and label.
func (f *fixture) metrics() map[string]float64 {
	registry := prometheus.NewRegistry()
	registry.MustRegister(f.reporter().Collectors()...)
	families, err := registry.Gather()
	require.NoError(f.T, err)
	values := make(map[string]float64)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			name := family.GetName()
			for _, label := range m.GetLabel() {
				name += " " + label.GetValue()
			}
			values[name] = m.GetGauge().GetValue()
		}
	}
	return values
}

// take gives a volume a snapshot. changed means that an app has run since.
func (f *fixture) take(name string, age time.Duration, changed bool, omitted int) state.Snapshot {
	v := f.Volume(name)
	r := f.Do(&state.SnapshotRepositoryCreated{ID: uuid.NewString(), Volume: v}).(state.SnapshotRepository)
	f.taken++
	c := &state.SnapshotTaken{Snapshot: state.Snapshot{ID: fmt.Sprintf("%064x", f.taken), Volume: v, Repository: r.ID,
		Node: managertest.Host, Epoch: 1, Time: time.Now().Add(-age).UTC(), Omitted: omitted}}
	if changed {
		c.Stops = 1
	}
	f.Do(c)
	return c.Snapshot
}

func TestReport_CountsOnlyWhatCanBeRestored(t *testing.T) {
	f := newFixture(t)
	f.take("idle", 1000*time.Hour, false, 0)
	f.take("recent", 52*time.Minute, true, 0)
	lost := f.take("lost", 100*time.Hour, true, 0)
	f.Do(&state.VolumesReported{Node: managertest.Host, Missing: []state.VolumeRef{lost.Volume}})
	f.Volume("new")
	f.take("behind", 3*time.Hour, true, 0)
	f.take("incomplete", 0, false, 1)
	f.vanished = append(f.vanished, f.take("vanished", 0, false, 0))
	f.take("damaged", time.Hour, false, 0)
	s := f.take("damaged", 0, false, 0)
	f.Do(&state.SnapshotsVerified{Volume: s.Volume, Repository: s.Repository, Damage: "lost", Unreadable: []string{s.ID},
		At: s.Time})

	r, exceptions := f.report()
	require.Regexp(t, `^3 of 8 volumes and 0 of 0 published versions are recoverable. The oldest recovery point is 52 min`,
		r.Summary(time.Now()).String())
	require.Equal(t, 1, r.Lost)
	require.Len(t, exceptions, 5)
	for name, want := range map[string]string{"new": "no recovery point", "behind": "have no snapshot",
		"incomplete": "incomplete", "vanished": "missing from the content store", "damaged": "damaged"} {
		require.Contains(t, exceptions["volume "+name], want)
	}

	f.off = errors.New("the store is not mounted")
	r, exceptions = f.report()
	require.Zero(t, r.RecoverableVolumes)
	require.Equal(t, map[string]string{"store ": "the store is not mounted"}, exceptions)
}

func TestReport_CoversTheBackupAndTheVerification(t *testing.T) {
	f := newFixture(t)
	_, exceptions := f.report()
	require.Empty(t, exceptions)
	problem := func(kind string) string {
		_, exceptions := f.report()
		return exceptions[kind+" "]
	}
	f.stored.Location = "/backups"
	require.Contains(t, problem("backup"), "missing from its location")
	f.stored.Files = []site.BackupFile{{At: time.Now()}}
	require.Empty(t, problem("backup"))
	f.backups = []time.Time{time.Now().AddDate(0, 0, -9)}
	require.Contains(t, problem("backup"), "more than a week old")
	f.backups = nil
	require.Contains(t, problem("backup"), "no current backup")

	f.Do(&state.ContentStoreSet{ID: "store"})
	f.Do(&state.ContentVerified{At: time.Now().UTC()})
	r, _ := f.report()
	require.NotZero(t, r.VerifiedAt)
	f.Do(&state.ContentStoreRestored{At: time.Now().UTC()})
	r, _ = f.report()
	require.Zero(t, r.VerifiedAt, "the store may have changed since the backup")
	require.Contains(t, problem("store"), "not been verified")
}

func TestReport_CountsVersionsOnlyWhileTheStoreHasThem(t *testing.T) {
	f := newFixture(t)
	f.Do(&state.ContentStoreSet{ID: "store"})
	f.Publish(f.Publishable(f.Project, "App"), "v1")
	f.take("data", 0, false, 0)
	f.Volume("new")
	verified := time.Now().UTC()
	f.Do(&state.ContentVerified{At: verified})
	require.Equal(t, map[string]float64{
		"kiosc_recoverable":                          0,
		"kiosc_recovery_objects version":             1,
		"kiosc_recovery_objects volume":              2,
		"kiosc_recovery_objects_recoverable version": 1,
		"kiosc_recovery_objects_recoverable volume":  1,
		"kiosc_store_verified_timestamp_seconds":     float64(verified.Unix()),
	}, f.metrics())

	f.Do(&state.ContentStoreSet{WasID: "store", ID: "empty", Reset: true})
	r, exceptions := f.report()
	require.Equal(t, []int{1, 0}, []int{r.Versions, r.RecoverableVersions})
	require.Contains(t, exceptions["store "], "not been verified")
	f.Do(&state.ContentVerified{At: time.Now().UTC()})
	r, _ = f.report()
	require.Equal(t, 1, r.RecoverableVersions)
}
