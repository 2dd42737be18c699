package state_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// update gives a container of the fixture another tag, as somebody who saw it as it is.
func (f *fixture) update(id, tag string) *state.ContainerUpdated {
	f.Helper()
	c, ok := f.container(id)
	require.True(f, ok)
	spec := c.Spec
	spec.Tag = tag
	return &state.ContainerUpdated{
		Container: id,
		Spec:      spec,
		Seen:      c.ModifiedAt,
		User:      "ana",
		Time:      t0.Add(time.Minute),
	}
}

func TestUpdateOfAStoppedContainerChangesItOnly(t *testing.T) {
	f := newFixture(t)
	f.must(&state.ContainerCreated{Container: container("c1"), User: "ana"})
	got := f.must(f.update("c1", "2")).(state.Container)
	require.False(t, got.Status.Pending())
	require.Equal(t, "nginx:2", got.Spec.Image())
	require.Equal(t, t0.Add(time.Minute), got.ModifiedAt)
	require.Contains(t, f.log("c1"), "[2026-01-02 03:05:05 INFO ana] (Object) Updated")
}

func TestUpdateRestartsWhatRuns(t *testing.T) {
	for what, to := range map[string]func(f *fixture){
		"running": func(f *fixture) {},
		"paused": func(f *fixture) {
			f.must(&state.ActionRequested{Container: "c1", Action: state.Pause, Time: t0})
			c, _ := f.container("c1")
			f.must(&state.ContainerReported{
				Container:  "c1",
				Node:       "n1",
				Generation: c.Status.Generation,
				Seq:        9,
				Done:       true,
				State:      state.Paused,
				DockerID:   "d1",
				Time:       t0,
			})
		},
		"starting": func(f *fixture) {
			f.must(&state.ActionRequested{
				Container: "c1",
				Action:    state.Restart,
				Time:      t0,
			})
		},
	} {
		f := newFixture(t)
		f.must(&state.ContainerCreated{Container: container("c1"), User: "ana"})
		f.start("c1", "d1")
		to(f)
		before, _ := f.container("c1")
		got := f.must(f.update("c1", "2")).(state.Container)
		require.Equal(t, state.Restart, got.Status.Action, what)
		require.Equal(t, before.Status.Generation+1, got.Status.Generation, what)
		require.True(t, got.Status.Pending(), what)
		lines := f.log("c1")
		require.Equal(t, []string{"[2026-01-02 03:05:05 INFO ana] (Object) Updated",
			"[2026-01-02 03:05:05 INFO ana] (Action) Restart"},
			lines[len(lines)-2:], what)
		require.NoError(t, f.store.View(func(tx *state.Tx) error {
			pending, err := tx.Pending()
			require.Len(t, pending, 1, what)
			return err
		}))
	}
}

// TestUpdateRestartsOnlyWhereTheAppNeedsIt changes each field of a running container by itself.
func TestUpdateRestartsOnlyWhereTheAppNeedsIt(t *testing.T) {
	live := map[string]bool{"title": true, "description": true, "timeout": true, "max_retries": true,
		"inactivity_threshold": true,
		"registry_user":        true,
		"registry_password":    true,
		"inactivity_minutes":   true, "max_lifetime": true, "labels": true, "forward_email": true,
		"shinyproxy_headers": true, "bar": true, "auto_restore": true, "snapshot_pause": true, "suspend_after": true,
		"volume_limit": true, "layer_limit": true, "detect": true, "ignore_snapshot_defaults": true}
	texts := map[string]string{"environment": `{"A": 1}`, "environment_secret_keys": "A", "keep_prefix": "true",
		"read_only_root": "true", "auto_restore": "true", "snapshot_pause": "true", "suspend_after": "5m",
		"ignore_snapshot_defaults": "true",

		"constraints": "node.name == host1", "pull_policy": "always", "volumes": "data:/data", "max_lifetime": "8h",
		"bundle_path": "/srv/app", "labels": "team=genomics", "data_mounts": "genomes:/genomes",
		"memory_reservation": "16 MiB", "shared_memory": "16 MiB", "volume_limit": "1 GiB", "layer_limit": "1 GiB",
		"memory_limit": "1 GiB", "heartbeat_url": "health", "command": "run", "protocol": "https",
		"forward_email": "true", "shinyproxy_headers": "true", "bar": "true", "registry_password": spec.Masked}
	for _, field := range spec.Fields {
		if field.Section == spec.SectionInstances || field.Name == "bundle" {
			continue // see TestAnUpdateReplacesOneReplicaAfterTheOther and TestBundle_RevisionsKeepTheirCode
		}
		f := newFixture(t)
		f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
		f.must(data("genomes", "/srv/genomes"))
		f.must(&state.DataMountGiven{Name: "genomes"})
		f.must(&state.ContainerCreated{Container: container("c1"), User: "ana"})
		f.start("c1", "d1")
		update := f.update("c1", "1")
		require.Empty(t, field.Value.SetText(&update.Spec, cmp.Or(texts[field.Name], "16")), field.Name)
		if field.Name == "environment_secret_keys" {
			update.Spec.Environment, update.Secrets = []byte(`{"A":"<masked>"}`),
				map[string][]byte{"A": []byte("sealed")}
		}
		got := f.must(update).(state.Container)
		require.Equal(t, !live[field.Name], got.Status.Pending(), field.Name)
		require.Equal(t, field.Value.Text(&update.Spec), field.Value.Text(&got.Spec), field.Name)
	}
}

func TestANewSecretRestarts(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: 3})
	f.made("c1", func(c *state.FlatContainer) {
		c.Environment, c.SecretKeys, c.Secrets = []byte(`{"A":"<masked>"}`), []string{"A"},
			map[string][]byte{"A": []byte("old")}
	})
	f.start("c1", "d1")
	update := f.update("c1", "1")
	update.Secrets = map[string][]byte{"A": []byte("old")}
	got := f.must(update).(state.Container)
	require.False(t, got.Status.Pending())
	update = f.update("c1", "1")
	update.Secrets = map[string][]byte{"A": []byte("new")}
	got = f.must(update).(state.Container)
	require.True(t, got.Status.Pending())
}

func TestUpdateOfAnOldVersionIsRefused(t *testing.T) {
	f := newFixture(t)
	f.must(&state.ContainerCreated{Container: container("c1"), User: "ana"})
	first, second := f.update("c1", "2"), f.update("c1", "3")
	f.must(first)
	f.refused(fault.Conflict, second)
	c, _ := f.container("c1")
	require.Equal(t, "2", c.Spec.Tag)
	// Also where the clock of the second manager doesn't go on.
	first = f.update("c1", "4")
	f.must(first)
	f.refused(fault.Conflict, first)
}

func TestUpdateKeepsTitlesUnique(t *testing.T) {
	f := newFixture(t)
	f.must(&state.ContainerCreated{Container: container("c1"), User: "ana"})
	f.must(&state.ContainerCreated{Container: container("c2"), User: "ana"})
	taken := f.update("c2", "1")
	taken.Spec.Title = "App c1"
	f.refused(fault.Invalid, taken)
	moved := f.update("c1", "1")
	moved.Spec.Title = "Other"
	f.must(moved)
	f.must(f.update("c1", "2")) // its own title is not another's
	f.must(taken)
	f.refused(fault.Invalid, &state.ContainerCreated{Container: container("c1")}) // App c1 is the title of c2
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		list, err := tx.ContainersOf("p1")
		require.Len(t, list, 2)
		return err
	}))
}

func TestUpdateOfABadOrGoingContainerIsRefused(t *testing.T) {
	f := newFixture(t)
	f.must(&state.ContainerCreated{Container: container("c1"), User: "ana"})
	f.start("c1", "d1")
	bad := f.update("c1", "2")
	bad.Spec.Port = 0
	f.refused(fault.Invalid, bad)
	good := f.update("c1", "2")
	f.must(&state.ActionRequested{Container: "c1", Action: state.Delete, Time: t0})
	f.refused(fault.Conflict, good)
	good.Container = "none"
	f.refused(fault.NotFound, good)
}

func TestUpdateKeepsToQuotas(t *testing.T) {
	f := newFixture(t)
	f.must(&state.ContainerCreated{Container: container("c1"), User: "ana"})
	f.start("c1", "d1")
	one := int64(1000)
	f.must(&state.QuotaSet{Project: "p1", Quota: state.Quota{MilliCPUs: &one}})
	more := f.update("c1", "2")
	more.Spec.LimitMilliCPUs = 2000
	f.refused(fault.Conflict, more)
	more.Spec.LimitMilliCPUs = 1000
	f.must(more)
}
