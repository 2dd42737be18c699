package cli_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
)

func TestOperation_ListShowWaitAndCancel(t *testing.T) {
	s := newSite(t)
	chores, app := s.Chores(), managertest.OnContainer(s.Project, s.Container("App"))
	owner := state.User{ID: s.Users["owner"], Name: "owner"}
	id := chores.Start(owner, app)
	require.Regexp(t, id[:8]+` +chore +running +Mice +Sweep <up> +owner +\S+ ago +Sweeping 1.* of 4.* \(25%\)`,
		s.ok(words("operation ls --project Mice --kind chore")...))
	require.Equal(t, id+"\n", s.ok(words("operation ls -q")...))
	require.Contains(t, s.refused(1, words("operation ls --kind nap")...), "chore, deployment")
	require.Regexp(t, `Subject: +app App`, s.ok("operation", "show", id[:8]))
	require.Contains(t, s.refused(1, "operation", "show", id[:7]), "not found")
	s.refused(2, "operation", "wait", id, "--timeout=-1s")

	require.Contains(t, s.refused(1, "operation", "wait", id, "--timeout=50ms"), "the operation continues")
	s.as("guest")
	require.Contains(t, s.refused(1, "operation", "cancel", id), "Your role")
	s.as("outsider")
	require.Contains(t, s.refused(1, "operation", "wait", id), "does not exist")
	s.as("owner")
	chores.Finish(id, "")
	printed := s.ok("operation", "wait", id[:8], "--json")
	var o client.Operation
	require.NoError(t, json.Unmarshal([]byte(printed), &o))
	require.Equal(t, "chore succeeded", o.Kind+" "+string(o.State))
	require.NotNil(t, o.FinishedAt)
	require.NotContains(t, printed, managertest.ChoreSecret)
	require.NotContains(t, printed, managertest.ChoreAddress)
	require.Contains(t, s.refused(1, "operation", "cancel", id), "before it could be canceled. Sweep <up>: succeeded.")
	require.Empty(t, s.ok(words("operation ls -q")...))
	require.Equal(t, id+"\n", s.ok(words("operation ls --all -q")...))

	failed := chores.Start(owner, app)
	chores.Finish(failed, "The broom broke.")
	require.Contains(t, s.refused(1, "operation", "wait", failed), "failed. The broom broke.")

	s.overAdminSocket()
	onSite := chores.Start(owner, state.OperationSubject{Type: state.SubjectSite})
	require.Equal(t, "Sweep <up>: canceled.\n", s.ok("operation", "cancel", onSite[:8]))
	require.Contains(t, s.refused(1, "operation", "wait", onSite), "canceled")
}

func TestOperationWait_SurvivesAnOutage(t *testing.T) {
	f, id := newFake(t), uuid.NewString()
	respond := func(o client.Operation) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(o) }
	}
	drop := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	responses := make(chan http.HandlerFunc, 5)
	progress := client.OperationProgress{Step: "Go"}
	responses <- respond(client.Operation{State: client.OperationRunning, Progress: progress})
	responses <- drop
	responses <- drop
	responses <- refuse(http.StatusServiceUnavailable, "No leader.")
	responses <- respond(client.Operation{State: client.OperationSucceeded, Title: "Sweep"})
	f.serve("GET /operations/api/detail/"+id, func(w http.ResponseWriter, r *http.Request) { (<-responses)(w, r) })
	stdout, stderr := f.ok("operation", "wait", id)
	require.Equal(t, "Sweep: succeeded.\n", stdout)
	require.Equal(t, "Go\nThe manager is unavailable. Retrying.\n", stderr)

	_, stderr, code := run("operation", "wait", id, "--data-dir", t.TempDir())
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "cannot connect", "a manager that was never reached is not waited for")
}

func TestOperationCancel_ReportsTheTrueOutcome(t *testing.T) {
	f, id := newFake(t), uuid.NewString()
	stopping := client.Operation{State: client.OperationRunning, Canceling: true}
	f.answer("POST /operations/api/cancel/"+id, stopping)
	f.answer("GET /operations/api/detail/"+id, stopping, client.Operation{State: client.OperationSucceeded})
	_, stderr, code := f.run("operation", "cancel", id)
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "canceling\n")
	require.Contains(t, stderr, "succeeded")
}
