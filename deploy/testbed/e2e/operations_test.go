//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/deploy/testbed"
	"kiosc/manager/client"
	"kiosc/manager/control/versioncheck"
	"kiosc/manager/node/contentstore"
	"kiosc/manager/service/operations"
)

// TestOperations_SurviveFaults applies each fault to each registered kind while the kind is halfway through its work.
// The kinds run together, so that one kill serves them all. operationCases has their cases.
func TestOperations_SurviveFaults(t *testing.T) {
	t.Parallel()
	s := startOperationSite(t)
	kinds := s.kinds()
	require.ElementsMatch(t, kinds, slices.Collect(maps.Keys(operationCases)),
		"each registered kind needs an entry in operationCases")
	groups := [][]string{nil}
	for _, kind := range kinds {
		if operationCases[kind].alone {
			groups = append(groups, []string{kind})
		} else {
			groups[0] = append(groups[0], kind)
		}
	}
	for _, f := range []struct {
		name    string
		inject  func(*faultRound)
		outcome client.OperationState
	}{
		{"cancel", (*faultRound).cancel, client.OperationCanceled},
		{"disconnect", (*faultRound).disconnect, client.OperationSucceeded},
		{"repeat", (*faultRound).repeat, client.OperationSucceeded},
		{"kill-requester", (*faultRound).killRequester, client.OperationSucceeded},
		{"kill-leader", (*faultRound).killLeader, client.OperationSucceeded},
		{"kill-and-cancel", (*faultRound).killLeaderAndCancel, client.OperationCanceled},
	} {
		for _, group := range groups {
			began := time.Now()
			fmt.Fprintln(t.Output(), f.name, group)
			r := s.startRound(f.name, group)
			f.inject(r)
			r.finish()
			r.verify(f.outcome)
			fmt.Fprintln(t.Output(), "took", time.Since(began).Round(time.Second))
		}
	}
}

// operationSite has three managers, a Docker host, and a content store whose requests can be held.
type operationSite struct {
	*testbed.Cluster
	gate        *testbed.S3Gate
	id, project string
	apps        map[string]string // by volume
}

func startOperationSite(t *testing.T) *operationSite {
	gate := testbed.StartS3(t, "127.0.0.1", "kiosc").Gate()
	c := testbed.StartCluster(t, testbed.Options{
		Managers: 3,
		Agents:   1,
		Shared:   true,
		ManagerEnv: append(gate.Env, "KIOSC_STORE=s3://kiosc/store",
			// Scheduled work would run into the holds.
			contentstore.ArchiveSetting+"=false", contentstore.SnapshotsSetting+"=false",
			fmt.Sprintf("KIOSC_TASK_SCHEDULE=%s=off;%s=off;%s=off", contentstore.CollectTask, contentstore.VerifyTask,
				versioncheck.TaskName)),
	})
	s := &operationSite{
		Cluster: c,
		gate:    gate,
		id:      c.Status().ClusterID,
		project: c.Project(),
		apps:    make(map[string]string),
	}
	s.awaitStore()
	return s
}

// apiOf returns a client of one manager.
func apiOf(m *testbed.Manager) *client.Client {
	c, err := client.New(client.Config{URL: m.Addr, Token: m.Token})
	require.NoError(m, err)
	m.Cleanup(c.Close)
	return c
}

// kinds returns Executor.Kinds of the running binary, which lists them when it refuses an unknown one.
func (s *operationSite) kinds() []string {
	_, err := apiOf(s.Manager(1)).Operations(s.Context(), client.OperationFilter{Kind: "unknown"})
	require.Error(s, err)
	_, list, found := strings.Cut(err.Error(), "Use one of these: ")
	require.True(s, found, err.Error())
	withOwnRecords := []string{operations.KindDeployment, operations.KindRotation, operations.KindTransfer}
	return slices.DeleteFunc(strings.Split(strings.TrimSuffix(list, "."), ", "), func(kind string) bool {
		return slices.Contains(withOwnRecords, kind)
	})
}

// awaitStore waits until each manager can write to the content store.
func (s *operationSite) awaitStore() {
	s.Helper()
	for _, m := range s.Managers() {
		m.WaitWhile(moment, func() string {
			content := strings.NewReader(time.Now().String())
			if _, err := apiOf(m).UploadBundleArchive(s.Context(), s.project, "index.html", content); err != nil {
				return m.Name + " cannot write to the content store: " + err.Error()
			}
			return ""
		})
	}
}

func (s *operationSite) docker(args ...string) string {
	s.Helper()
	out, err := exec.Command("docker", args...).CombinedOutput()
	require.NoError(s, err, "docker %v: %s", args, out)
	return strings.TrimSpace(string(out))
}

// owned limits one of Docker's lists to this cluster.
func (s *operationSite) owned(args ...string) string {
	s.Helper()
	return s.docker(append(args, "--filter", "label=kiosc.cluster="+s.id)...)
}

// appWithVolume returns a running app that is paused while its volume is read.
func (s *operationSite) appWithVolume(volume string) string {
	if s.apps[volume] == "" {
		s.apps[volume] = startAppWithVolume(s.Cluster, volume)
	}
	return s.apps[volume]
}

func startAppWithVolume(c *testbed.Cluster, volume string) string {
	id := c.Create(volume, map[string]any{"volumes": map[string]string{volume: "/data"}, "snapshot_pause": true})
	c.CLI("container", "start", id, "--wait")
	return id
}

// faultRound is one fault with one operation of each of some kinds.
type faultRound struct {
	*operationSite
	// The requester gets the requests. Neither it nor the bystander leads.
	leader, requester, bystander *testbed.Manager
	work                         []*roundWork
	// known are the IDs of the operations and events before the round.
	known map[string]bool

	// connected is the context of the clients, and hangUp ends it.
	connected context.Context
	hangUp    context.CancelFunc
	clients   sync.WaitGroup
}

type roundWork struct {
	operationCase
	heldWork
	kind, id string
	// responses has the results of the requests that must succeed.
	responses []<-chan error
}

// startRound requests the operations, and returns when all are held.
func (s *operationSite) startRound(name string, kinds []string) *faultRound {
	r := &faultRound{operationSite: s, leader: s.Leader(), known: make(map[string]bool)}
	r.requester, r.bystander = s.Others(r.leader)[0], s.Others(r.leader)[1]
	r.connected, r.hangUp = context.WithCancel(s.Context())
	s.Cleanup(r.clients.Wait)
	for _, kind := range kinds {
		c := operationCases[kind]
		r.work = append(r.work, &roundWork{operationCase: c, heldWork: c.prepare(s, name), kind: kind})
	}
	for _, w := range r.work {
		w.hold.Begin()
		for _, o := range r.operationsOf(w, r.leader) {
			r.known[o.ID] = true
		}
		for _, e := range r.eventsOf(w, r.leader) {
			r.known[e.UUID] = true
		}
	}
	for _, w := range r.work {
		w.responses = append(w.responses, r.send(w, r.requester))
	}
	r.awaitHeld()
	for _, w := range r.work {
		found := r.operationsOf(w, r.leader)
		require.Len(s, found, 1, w.kind)
		w.id = found[0].ID
		c := apiOf(r.requester)
		r.clients.Go(func() { // like "kiosc operation wait", for the kinds whose request does not wait
			for o, err := found[0], error(nil); err == nil && o.Active(); {
				o, err = c.Operation(r.connected, w.id, 20*time.Second)
			}
		})
	}
	r.requireRunning()
	return r
}

func (r *faultRound) send(w *roundWork, through *testbed.Manager) <-chan error {
	response, c := make(chan error, 1), apiOf(through)
	r.clients.Go(func() { response <- w.request(r.connected, c) })
	return response
}

// operationsOf returns the operations of a kind that are new in this round.
func (r *faultRound) operationsOf(w *roundWork, m *testbed.Manager) []client.Operation {
	all, err := apiOf(m).Operations(r.Context(), client.OperationFilter{All: true, Kind: w.kind})
	require.NoError(r, err)
	return slices.DeleteFunc(all, func(o client.Operation) bool {
		scheduled := o.Kind == "task" && o.Requester == ""
		return r.known[o.ID] || scheduled
	})
}

// eventsOf returns the events of a kind that are new in this round.
func (r *faultRound) eventsOf(w *roundWork, m *testbed.Manager) []client.Event {
	ofSite, err := apiOf(m).SiteEvents(r.Context(), client.EventFilter{Name: w.event})
	require.NoError(r, err)
	ofProject, err := apiOf(m).ProjectEvents(r.Context(), r.project, client.EventFilter{Name: w.event})
	require.NoError(r, err)
	ofSite = slices.DeleteFunc(ofSite, func(e client.Event) bool { return e.Project != nil })
	return slices.DeleteFunc(append(ofSite, ofProject...), func(e client.Event) bool { return r.known[e.UUID] })
}

func (r *faultRound) awaitHeld() {
	r.Helper()
	for _, w := range r.work {
		r.WaitWhile(moment, func() string {
			if w.hold.Held() {
				return ""
			}
			return fmt.Sprintf("%s is not held: %+v", w.kind, r.operationsOf(w, r.bystander))
		})
	}
}

// requireRunning requires that each operation is still the only one of its kind, and is halfway through its work.
func (r *faultRound) requireRunning() {
	r.Helper()
	for _, w := range r.work {
		r.WaitWhile(moment, func() string { // a manager shows "queued" if the leader responds late
			found := r.operationsOf(w, r.bystander)
			if len(found) == 1 && found[0].ID == w.id && found[0].State == client.OperationRunning &&
				!found[0].Canceling && w.hold.Held() {
				return ""
			}
			return fmt.Sprintf("the %s operation %s is not held and running: %+v", w.kind, w.id, found)
		})
	}
}

// abandon waits until the clients have lost their connections.
func (r *faultRound) abandon() {
	r.clients.Wait()
	for _, w := range r.work {
		w.responses = nil
	}
}

func (r *faultRound) disconnect() {
	r.hangUp()
	r.abandon()
	// A manager notices a disconnect only when writing the progress fails, so give it a few of those writes.
	_, err := apiOf(r.requester).Operation(r.Context(), r.work[0].id, 3*time.Second)
	require.NoError(r, err)
	r.requireRunning()
}

func (r *faultRound) killRequester() {
	r.requester.Kill()
	r.abandon()
	r.requireRunning()
}

// killLeader returns when the next leader is halfway through the work too.
func (r *faultRound) killLeader() {
	r.leader.Kill()
	r.LeaderOtherThan(r.leader)
	r.requireRunning()
}

// killLeaderAndCancel cancels as soon as there is another leader, which may not have resumed the work yet.
func (r *faultRound) killLeaderAndCancel() {
	r.leader.Kill()
	for _, w := range r.work {
		r.Wait(moment, "the next leader accepts the cancellation of "+w.kind, func() bool {
			_, err := apiOf(r.bystander).CancelOperation(r.Context(), w.id)
			return err == nil
		})
	}
	r.awaitStopped()
}

func (r *faultRound) cancel() {
	for _, w := range r.work {
		_, err := apiOf(r.bystander).CancelOperation(r.Context(), w.id)
		require.NoError(r, err, w.kind)
	}
	r.awaitStopped()
}

// awaitStopped requires that the work stops although it is not released.
func (r *faultRound) awaitStopped() {
	for _, w := range r.work {
		r.Wait(moment, w.kind+" stops", func() bool { return r.finished(w) && !w.hold.Held() })
	}
	r.abandon()
}

// repeat sends each request again through another manager.
func (r *faultRound) repeat() {
	for _, w := range r.work {
		before := r.index()
		response := r.send(w, r.bystander)
		if w.repeatConflicts {
			var refusal *client.Error
			require.ErrorAs(r, <-response, &refusal, w.kind)
			require.Equal(r, http.StatusConflict, refusal.StatusCode, refusal.Message)
			continue
		}
		// A request that waits for the outcome gives no other sign of having joined than its entry in the Raft log.
		r.Wait(moment, "the repeated "+w.kind+" request arrives", func() bool {
			return (len(response) > 0 || r.index() > before) && (w.joined == nil || w.joined(r.leader))
		})
		w.responses = append(w.responses, response)
	}
	r.requireRunning()
}

func (r *faultRound) index() uint64 {
	status, err := r.leader.Status()
	require.NoError(r, err)
	return status.Index
}

func (r *faultRound) finished(w *roundWork) bool {
	o, err := apiOf(r.bystander).Operation(r.Context(), w.id, 0)
	require.NoError(r, err, w.kind)
	return !o.Active()
}

// finish releases the work, waits for it, and then restarts a killed manager.
func (r *faultRound) finish() {
	r.WaitWhile(moment, func() (active string) {
		for _, w := range r.work {
			if w.hold.Release(); !r.finished(w) {
				active += w.kind + " has not finished; "
			}
		}
		return active
	})
	r.clients.Wait()
	r.hangUp()
	for _, m := range r.Managers() {
		if !m.Running() {
			m.Start()
			r.WaitReady()
		}
	}
}

// verify checks each manager's view of the outcome, and the Docker host.
func (r *faultRound) verify(outcome client.OperationState) {
	effects, status := 1, state.EventOK
	if outcome == client.OperationCanceled {
		effects, status = 0, state.EventCancel
	}
	for _, w := range r.work {
		var first *client.Operation
		for _, m := range r.Managers() {
			where := w.kind + " on " + m.Name
			o, err := apiOf(m).Operation(r.Context(), w.id, 20*time.Second)
			require.NoError(r, err, where)
			require.Equal(r, outcome, o.State, "%s: %s", where, o.Error)
			if first == nil {
				first = &o
			}
			require.Equal(r, *first, o, where)
			r.WaitWhile(moment, func() string { // some follow the outcome, such as the start after an installation
				if got := w.effects(m); got != effects {
					return fmt.Sprintf("%s has %d effects instead of %d", where, got, effects)
				}
				return ""
			})
			require.Equal(r, []client.Operation{o}, r.operationsOf(w, m), where)
			events := r.eventsOf(w, m)
			require.Len(r, events, 1, where)
			var outcomes []state.EventStatus
			for _, change := range events[0].Status {
				if got := state.EventStatus(change.Type); got != state.EventSubmit {
					outcomes = append(outcomes, got)
					require.Equal(r, w.id, change.Extra["operation"]+events[0].Extra["operation"], where)
				}
			}
			require.Equal(r, []state.EventStatus{status}, outcomes, where)
		}
		for _, response := range w.responses {
			require.NoError(r, <-response, "the request for %s", w.kind)
		}
	}
	r.WaitWhile(moment, r.leftovers)
	r.awaitStore()
}

// leftovers lists the volumes that no app mounts, the temporary containers and networks, and the paused apps.
func (r *faultRound) leftovers() string {
	const format = "{{.Names}} remains ({{.State}})"
	return r.owned("volume", "ls", "--quiet", "--filter", "dangling=true") +
		r.owned("ps", "--all", "--format", format, "--filter", "label=kiosc.helper") +
		r.owned("ps", "--all", "--format", format, "--filter", "status=paused") +
		r.owned("network", "ls", "--format", "{{.Name}}", "--filter", "name=-install-")
}
