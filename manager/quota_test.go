package manager_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager"
	"kiosc/manager/node/bootstrap"
	"kiosc/manager/service/apps"
)

// quotas are a project's.
type quotas struct {
	Project string
	Running struct{ Used, Limit int }
}

// aQuotaHolds starts 200 containers at a time, through all managers, where 10 may run.
func aQuotaHolds(t *testing.T, all []*node) {
	const starts, quota = 200, 10
	var set quotas
	require.NoError(t, all[1].ask("PATCH /containers/api/quota/"+all[1].demo(), map[string]int{"running": quota}, &set))
	require.EqualValues(t, quota, set.Running.Limit)

	// Each container is made through the manager that shall start it, which so knows of it.
	actor := all[1].actor(bootstrap.AdminName)
	ctx, cancel := context.WithTimeout(context.Background(), soon)
	defer cancel()
	ids, errs := make([]string, starts), make([]error, starts)
	var running sync.WaitGroup
	for i := range ids {
		running.Go(func() {
			def := apps.ContainerInput{
				Spec: spec.Spec{
					Title:          fmt.Sprint("App ", i),
					Repository:     "nginx",
					Tag:            "1",
					Port:           80,
					Timeout:        60,
					InactivityDays: 1,
				},
			}
			c, err := all[i%len(all)].m.Service().Apps.CreateContainer(ctx, actor, set.Project, def)
			ids[i], errs[i] = c.ID, err
		})
	}
	running.Wait()
	require.NoError(t, errors.Join(errs...))

	for i, id := range ids {
		running.Go(func() { _, errs[i] = all[i%len(all)].m.Service().Apps.Act(ctx, actor, id, state.Start) })
	}
	running.Wait()
	started := 0
	for _, err := range errs {
		if err == nil {
			started++
			continue
		}
		require.Equal(t, fault.Conflict, fault.CodeOf(err), "%v", err)
		require.ErrorContains(t, err, "The instance quota of this project is reached: 10 of 10 instances are running "+
			"or starting.")
	}
	require.Equal(t, quota, started)
	for _, n := range all {
		require.Eventually(t, func() bool {
			var views []quotas
			require.NoError(t, n.ask("GET /containers/api/quota/list", nil, &views))
			return views[0].Running.Used == quota && views[1].Running.Used == quota
		}, soon, 50*time.Millisecond)
	}
}

// actionDelay is how long containers of the shared cluster are left alone after an action.
func actionDelay(cfg *manager.Config) { cfg.Site.ActionMinDelay = time.Minute }

// ofActionsAtOnceOneWins has people act on one container through different managers.
func ofActionsAtOnceOneWins(t *testing.T, all []*node) {
	ctx, cancel := context.WithTimeout(context.Background(), soon)
	defer cancel()
	actor := all[0].actor(bootstrap.AdminName)
	var project described
	all[0].api(all[0].token(), http.MethodPost, "/project/api/create",
		map[string]any{"title": "Of many", "type": "PROJECT"}, &project)
	def := apps.ContainerInput{
		Spec: spec.Spec{Title: "App", Repository: "nginx", Tag: "1", Port: 80, Timeout: 60, InactivityDays: 1},
	}
	c, err := all[0].m.Service().Apps.CreateContainer(ctx, actor, project.UUID, def)
	require.NoError(t, err)
	for _, n := range all {
		require.Eventually(t, func() bool { _, err := n.m.Service().Apps.Container(actor, c.ID); return err == nil },
			soon, 10*time.Millisecond)
	}
	actions := []state.Action{state.Start, state.Restart, state.Start, state.Stop, state.Start, state.Unpause}
	errs := make([]error, len(actions))
	var running sync.WaitGroup
	for i, action := range actions {
		running.Go(func() { _, errs[i] = all[i%len(all)].m.Service().Apps.Act(ctx, actor, c.ID, action) })
	}
	running.Wait()
	won := 0
	for _, err := range errs {
		switch fault.CodeOf(err) {
		case "":
			won++
		case fault.Conflict, fault.TooMany: // not allowed in the state, or too soon after the winner
		default:
			t.Fatal(err)
		}
	}
	require.Equal(t, 1, won)
	_, err = all[1].m.Service().Apps.Act(ctx, actor, c.ID, state.Stop)
	require.Equal(t, fault.TooMany, fault.CodeOf(err))
	require.ErrorContains(t, err, "less than 1 min ago")
	lines, _, err := all[1].m.Service().Apps.Logs(actor, c.ID, apps.LogFilter{}, 100)
	require.NoError(t, err)
	require.Contains(t, lines[len(lines)-1].Text, "Action not performed: stop. Cool-down is active (60s)")
}
