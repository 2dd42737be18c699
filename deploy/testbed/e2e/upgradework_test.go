//go:build e2e

package e2e_test

import (
	"fmt"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

const mixedVolume = "mixed"

// mixedWork requests long-running work while the nodes have different versions.
type mixedWork struct {
	*testbed.Cluster
	app    string // has mixedVolume
	rounds int
}

// requestThrough has each manager take a snapshot, publish a version, run a task and verify the store. Each must take
// effect once, and be in the timeline once.
func (w *mixedWork) requestThrough(managers ...*testbed.Manager) {
	ctx, project := w.Context(), w.Project()
	for _, m := range w.Managers() {
		m.Wait(moment, m.Name+" has checked the content store", func() bool {
			status, err := apiOf(m).Store(ctx)
			return err == nil && status.Available
		})
	}
	for _, m := range managers {
		api := apiOf(m)
		w.rounds++
		_, err := api.SnapshotVolume(ctx, project, mixedVolume, client.SnapshotInput{})
		require.NoError(w, err, "a snapshot through %s", m.Name)
		_, err = api.Publish(ctx, w.app, client.PublishInput{Name: fmt.Sprint("v", w.rounds)}, nil)
		require.NoError(w, err, "publishing through %s", m.Name)

		task, err := api.RunTask(ctx, "drop-uploads")
		require.NoError(w, err, "a task through %s", m.Name)
		require.NotNil(w, task.Last)
		require.Empty(w, task.Last.Error)

		report, err := api.VerifyStore(ctx, client.StoreVerifyInput{})
		require.NoError(w, err, "a verification through %s", m.Name)
		m.Wait(moment, "the verification has finished", func() bool {
			report, err = api.StoreJob(ctx, report.ID)
			require.NoError(w, err, "the verification's progress through %s", m.Name)
			return report.Finished != nil
		})
		require.Empty(w, report.Error)

		m.WaitWhile(moment, func() string { return w.miscounted(api, project) })
	}
}

// miscounted names what does not exist once per round. The release has no event for a verification.
func (w *mixedWork) miscounted(api *client.Client, project string) string {
	volume, err := api.Volume(w.Context(), project, mixedVolume)
	require.NoError(w, err)
	versions, err := api.Versions(w.Context(), w.app)
	require.NoError(w, err)
	runs, err := api.SiteEvents(w.Context(), client.EventFilter{Name: "task_run", Status: "OK"})
	require.NoError(w, err)
	counts := map[string]int{"snapshots": len(volume.Snapshots), "versions": len(versions), "task_run": len(runs)}
	for _, name := range []string{"volume_snapshot", "publish_version"} {
		events, err := api.ProjectEvents(w.Context(), project, client.EventFilter{Name: name})
		require.NoError(w, err)
		counts[name] = len(events)
	}
	for _, n := range counts {
		if n != w.rounds {
			return fmt.Sprintf("after %d rounds: %v", w.rounds, counts)
		}
	}
	return ""
}
