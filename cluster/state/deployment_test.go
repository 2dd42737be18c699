package state_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	testamount "kiosc/deploy/testbed/amount"
)

// site plays the leader and the Docker host for the container c1. The first word of its command decides what a
// process does: respond (good), exit (crash), fail with 500 (error), keep its port closed (mute), have no image, or
// respond although its code fails (broken).
type site struct {
	*fixture
	now time.Time
	// runs has the command of each Docker container, by its ID.
	runs map[string]string
}

var deploymentModes = map[string]func(*spec.Spec){
	"replica":  func(s *spec.Spec) { s.Replicas = 1 },
	"replicas": func(s *spec.Spec) { s.Replicas = 3 },
	"single":   func(*spec.Spec) {},
	"volume":   func(s *spec.Spec) { s.Volumes = []spec.VolumeMount{{Name: "data", Path: "/data"}} },
	"per user": func(s *spec.Spec) {
		s.Instances, s.Volumes = spec.PerUser, []spec.VolumeMount{{Name: "home-{user}", Path: "/home"}}
	},
	"seats": func(s *spec.Spec) { s.Instances, s.Seats = spec.Seats, 2 },
}

func eachMode(t *testing.T, test func(t *testing.T, mode string)) {
	for mode := range deploymentModes {
		t.Run(mode, func(t *testing.T) { test(t, mode) })
	}
}

// newSite makes a first deployment, and leaves it pending.
func newSite(t *testing.T, mode, command string) *site {
	s := &site{fixture: newFixture(t), now: t0, runs: make(map[string]string)}
	s.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	c := container("c1")
	c.Command, c.Secrets = command, map[string][]byte{"KEY": []byte("first")}
	c.Environment, c.SecretKeys = []byte(`{"KEY":"<masked>"}`), []string{"KEY"}
	deploymentModes[mode](&c.Spec)
	s.must(&state.ContainerCreated{Container: c, User: "ana", Deploy: true})
	return s
}

// runningSite has deployed "good 1", which the user u1 has opened.
func runningSite(t *testing.T, mode string) *site {
	s := newSite(t, mode, "good 1")
	s.settle()
	require.Equal(t, state.OutcomeSucceeded, s.app().Deployment.Outcome)
	require.Equal(t, "good 1", s.open("u1"))
	return s
}

func (s *site) app() state.Container {
	c, _ := s.container("c1")
	return c
}

func (s *site) all() (list []state.Instance) {
	s.view(func(tx *state.Tx) (err error) {
		state.CheckContainers(s.T, tx)
		list, err = tx.InstancesOf("c1")
		return err
	})
	return list
}

func (s *site) deployment(command string, changes ...func(*spec.Spec)) *state.ContainerUpdated {
	u := s.updated(func(to *spec.Spec) {
		to.Command = command
		for _, change := range changes {
			change(to)
		}
	})
	s.now = s.now.Add(time.Millisecond)
	u.Deploy, u.Time = true, s.now
	return u
}

func (s *site) action(id string, a state.Action) state.Result {
	return s.apply(&state.ActionRequested{Container: id, Action: a, Time: s.now})
}

func (s *site) report(in *state.Instance, r state.ContainerReported) {
	r.Container, r.Node, r.Time, r.Began, r.StartedAt = in.ID, "n1", s.now, s.now, s.now
	r.DockerID = cmp.Or(r.DockerID, in.DockerID)
	if in.Status.Pending() {
		r.Generation, r.Seq, r.Done = in.Status.Generation, in.ReportSeq+1, true
	}
	s.must(&r)
}

func (s *site) write(in *state.Instance, text string) {
	chunk, err := state.PackLog([]state.LogEntry{{Time: s.now, Process: state.ProcessDocker, Text: text}})
	require.NoError(s, err)
	s.must(&state.LogAppended{Container: in.ID, Node: "n1", DockerID: in.DockerID, Chunk: chunk})
}

// work does the host's next step for an instance, if there is one.
func (s *site) work(in state.Instance) bool {
	command := s.runs[in.DockerID]
	switch {
	case in.Status.Pending() && in.Node == "":
		s.must(&state.ContainerPlaced{Container: in.ID, Generation: in.Status.Generation, Node: "n1"})
	case in.Status.Starting() && in.Spec.Command == "missing":
		lines := []state.LogEntry{{Time: s.now, Level: state.Severe, Text: "no such image"}}
		r := state.ContainerReported{State: state.Failed, Lines: lines}
		if in.Status.State == state.Running {
			r.State, r.Kept = state.Running, true
		}
		s.report(&in, r)
	case in.Status.Starting() && in.DockerID != "" && in.Status.State != state.Deleting:
		s.write(&in, "end of "+command)
		s.must(&state.ContainerReported{Container: in.ID, Node: "n1", Generation: in.Status.Generation,
			Seq: in.ReportSeq + 1, State: state.Deleting, DockerID: in.DockerID, Time: s.now})
	case in.Status.Starting():
		id := fmt.Sprint("docker ", len(s.runs))
		s.runs[id] = in.Spec.Command
		s.report(&in, state.ContainerReported{State: state.Running, DockerID: id, ImageID: "sha256:" + in.Spec.Tag,
			Closed: &state.ClosedPort{Port: 80}})
	case in.Status.Pending():
		s.write(&in, "end of "+command) // the last lines arrive late
		s.report(&in, state.ContainerReported{State: in.Status.Expected()})
	case !in.AwaitsPort() || command == "mute" || in.Closed.Status != 0:
		return false
	case command == "crash":
		s.report(&in, state.ContainerReported{State: state.Exited, ExitCode: 3})
	case command == "error" && in.Trial:
		s.report(&in, state.ContainerReported{State: state.Running,
			Closed: &state.ClosedPort{Port: 80, Open: true, Status: 500}})
	case command == "broken" && in.Trial:
		s.report(&in, state.ContainerReported{State: state.Running,
			Closed: &state.ClosedPort{Port: 80, Open: true, Failure: "The app's code fails: no package"}})
	default:
		s.report(&in, state.ContainerReported{State: state.Running})
	}
	return true
}

// run does the host's work without letting time pass, and calls check after each step.
func (s *site) run(check func()) {
	for steps := 0; slices.ContainsFunc(s.all(), s.work); steps++ {
		require.Less(s, steps, 200, "the host's work does not end")
		check()
	}
}

// wait lets time pass, and does what the leader then does.
func (s *site) wait(d time.Duration) {
	s.now = s.now.Add(d)
	var due []string
	s.view(func(tx *state.Tx) (err error) {
		due, err = tx.DueDeployments(s.now)
		return err
	})
	for _, id := range due {
		s.must(&state.PoolReconciled{Container: id, At: s.now})
	}
	for _, id := range s.leaving() {
		in, _ := s.instance(id)
		action := map[bool]state.Action{true: state.Delete, false: state.Restart}[in.InPool()]
		s.must(&state.InstanceClosed{Instance: id, At: s.now})
		s.must(&state.ActionScheduled{Container: id, Generation: in.Status.Generation, Seen: in.Status.State,
			Action: action, At: s.now})
	}
}

func (s *site) settleChecking(check func()) {
	for range 5 {
		s.run(check)
		s.wait(5 * time.Minute)
		check()
	}
	s.run(check)
}

func (s *site) settle() { s.settleChecking(func() {}) }

func (s *site) routed(user string) (in state.Instance) {
	c := s.app()
	s.view(func(tx *state.Tx) (err error) {
		in, _, err = tx.InstanceFor(&c, user)
		return err
	})
	return in
}

// response returns the command of the process that a user's request reaches, or nothing.
func (s *site) response(user string) string {
	if in := s.routed(user); in.Serves() && in.Closed == nil {
		return s.runs[in.DockerID]
	}
	return ""
}

// open is a visit through the lobby. It starts only the user's instance.
func (s *site) open(user string) string {
	if c := s.app(); c.Spec.OnDemand() {
		s.must(&state.InstanceWanted{Container: "c1", ID: fmt.Sprint(user, "-", s.index), User: user, Time: s.now})
		for s.work(s.routed(user)) {
		}
	} else if c.Spec.Replicated() {
		s.must(&state.AppsAccessed{Accesses: []state.Access{
			{Container: "c1", User: "ana", First: s.now, Last: s.now, Instance: s.routed(user).ID},
		}})
	}
	return s.response(user)
}

func (s *site) failureLog() (texts []string) {
	c := s.app()
	s.view(func(tx *state.Tx) error {
		lines, err := tx.DeploymentLog(&c, 30)
		for _, line := range lines {
			texts = append(texts, line.Text)
		}
		return err
	})
	return texts
}

func (s *site) rollout() state.Rollout {
	c := s.app()
	pool := slices.DeleteFunc(s.all(), func(in state.Instance) bool { return !in.InPool() })
	return state.RolloutOf(new(c.Workload()), pool)
}

func TestDeployment_SwitchesWhenTheNewRevisionResponds(t *testing.T) {
	eachMode(t, func(t *testing.T, mode string) {
		s := runningSite(t, mode)
		old := s.routed("u1")
		s.must(s.deployment("good 2"))
		require.Equal(t, state.OutcomePending, s.rollout().Outcome)
		s.run(func() {
			switch c := s.app(); {
			case mode == "volume":
				require.Len(t, s.all(), 1)
			case c.Deployment.Outcome == state.OutcomePending:
				require.Equal(t, "good 1", s.response("u1"))
			case !c.Spec.OnDemand():
				require.Equal(t, "good 2", s.response("u1"))
			}
		})
		require.Equal(t, state.OutcomeSucceeded, s.app().Deployment.Outcome)
		require.Equal(t, state.OutcomeSucceeded, s.rollout().Outcome)
		if mode != "volume" && mode != "per user" {
			draining, _ := s.instance(old.ID)
			require.True(t, draining.Serves() && !draining.Status.Pending(), "requests in progress can finish")
		}
		require.Equal(t, "good 2", s.open("u1"))

		s.settleChecking(func() { require.Equal(t, "good 2", s.response("u1")) })
		require.Len(t, s.all(), max(1, s.app().Spec.Replicas))
		require.Nil(t, s.app().Deployment.Previous)
	})
}

func TestDeployment_FailureRestoresThePreviousRevision(t *testing.T) {
	reasons := map[string]string{"crash": "exit code 3", "error": "HTTP status 500", "mute": "5 minutes",
		"missing": "no such image", "broken": "code fails: no package"}
	eachMode(t, func(t *testing.T, mode string) {
		s := runningSite(t, mode)
		good := s.app()
		for command, reason := range reasons {
			before := s.routed("u1")
			broken := s.deployment(command, func(to *spec.Spec) {
				to.Title, to.Tag, to.Environment, to.SecretKeys = "Renamed", "2", nil, nil
			})
			broken.Secrets = nil
			deployed := s.must(broken).(state.Container)
			s.settleChecking(func() {
				if mode != "volume" || s.app().Deployment.Outcome == state.OutcomeFailed {
					require.Equal(t, "good 1", s.response("u1"), command)
				}
			})
			c := s.app()
			require.Equal(t, state.OutcomeFailed, c.Deployment.Outcome)
			require.Contains(t, c.Deployment.Reason.String(), reason)
			require.Equal(t, state.OutcomeFailed, s.rollout().Outcome)
			require.Equal(t, good.Spec, c.Spec)
			require.Equal(t, good.Secrets, c.Secrets)
			require.Equal(t, good.Status.Used, c.Status.Used)
			require.Equal(t, deployed.Revision+1, s.routed("u1").Revision)
			require.Len(t, s.all(), max(1, c.Spec.Replicas))
			require.False(t, c.Status.Pending() || c.Status.RestartFailed())
			if mode != "volume" || command == "missing" {
				require.Equal(t, before.DockerID, s.routed("u1").DockerID, "it was not restarted")
			}
			if command != "missing" {
				require.Equal(t, []string{"end of " + command}, s.failureLog())
			}
			history := s.revisions("c1")
			require.True(t, history[0].Automatic && history[1].Failed && !history[2].Failed)
			require.True(t, slices.ContainsFunc(s.events(), func(e state.Event) bool {
				return strings.Contains(e.Description,
					fmt.Sprintf("revision %d of app {container} failed", deployed.Revision))
			}))
		}
		require.Empty(t, s.notices("u1"))
		require.NoError(t, s.action("c1", state.Restart).Err)
		s.settle()
		require.Equal(t, "good 1", s.open("u1"))
		require.Equal(t, state.OutcomeSucceeded, s.rollout().Outcome)
	})
}

func TestDeployment_OfAnAppThatDoesNotRun(t *testing.T) {
	eachMode(t, func(t *testing.T, mode string) {
		s := newSite(t, mode, "crash")
		for number := range uint64(2) {
			s.run(func() {})
			c := s.app()
			require.Equal(t, number+1, c.Deployment.Number)
			require.Equal(t, state.OutcomeFailed, c.Deployment.Outcome)
			require.Equal(t, state.Failed, c.Status.State)
			require.False(t, c.Status.Differs(), "it is not retried")
			require.Equal(t, []string{"end of crash"}, s.failureLog())
			s.must(s.deployment("crash"))
		}
		s.must(s.deployment("good 1"))
		s.settle()
		require.Equal(t, "good 1", s.open("u1"))
		require.NoError(t, s.action("c1", state.Stop).Err)

		s.must(s.deployment("error")) // while it is stopping
		s.settle()
		c := s.app()
		require.Equal(t, state.OutcomeFailed, c.Deployment.Outcome)
		require.Equal(t, state.Exited, c.Status.State)
		require.Equal(t, "good 1", c.Spec.Command)

		s.must(s.deployment("good 1"))
		s.settle()
		require.Equal(t, c.Revision, s.app().Revision)
		require.Equal(t, "good 1", s.open("u1"))
		running := s.routed("u1").DockerID
		require.Equal(t, state.OutcomeSucceeded, s.must(s.deployment("good 1")).(state.Container).Deployment.Outcome)
		s.settle()
		require.Equal(t, running, s.routed("u1").DockerID, "nothing has changed")
	})
}

func TestDeployment_IsUndoneIfTheProcessExitsRightAfterwards(t *testing.T) {
	for _, mode := range []string{"replica", "replicas", "single", "volume", "seats"} {
		t.Run(mode, func(t *testing.T) {
			s := runningSite(t, mode)
			old := s.routed("u1")
			s.must(s.deployment("good 2"))
			s.run(func() {})
			in, _ := s.instance(s.app().Deployment.Instance)
			s.now = s.now.Add(3 * time.Second)
			s.report(&in, state.ContainerReported{State: state.Exited})
			s.settle()
			require.Equal(t, state.OutcomeFailed, s.app().Deployment.Outcome)
			require.Equal(t, "good 1", s.open("u1"))
			kept, _ := s.instance(old.ID)
			require.Equal(t, mode != "volume", kept.DockerID == old.DockerID)
		})
	}
}

func TestDeployment_Interruptions(t *testing.T) {
	eachMode(t, func(t *testing.T, mode string) {
		s := runningSite(t, mode)
		s.must(s.deployment("mute"))
		s.wait(time.Hour) // a pull or an installation
		s.run(func() {})
		s.wait(4 * time.Minute)
		require.Equal(t, state.OutcomePending, s.app().Deployment.Outcome)
		require.Equal(t, fault.Conflict, fault.CodeOf(s.action("c1", state.Restart).Err))
		if c := s.app(); c.Spec.OnDemand() {
			require.Equal(t, "good 1", s.open("u2"))
		}
		s.must(s.updated(func(to *spec.Spec) { to.Description = "edited" }))
		require.EqualValues(t, 3, s.must(s.deployment("crash")).(state.Container).Deployment.Number)
		s.settle()
		require.Equal(t, "good 1", s.open("u1"), "the untried revision is no fallback")
		require.Equal(t, "edited", s.app().Spec.Description)

		s.must(s.deployment("mute"))
		s.run(func() {})
		require.NoError(t, s.action("c1", state.Stop).Err)
		s.settle()
		c := s.app()
		require.Equal(t, []any{state.OutcomeFailed, state.Exited, "good 1"},
			[]any{c.Deployment.Outcome, c.Status.State, c.Spec.Command})
		require.Equal(t, state.OutcomeSucceeded, s.rollout().Outcome, "of the stop")

		s.must(s.deployment("mute"))
		s.run(func() {})
		require.NoError(t, s.action("c1", state.Delete).Err)
		s.settle()
		require.Empty(t, s.app().ID)
	})
}

func TestDeployment_StopDuringTheFirstOne(t *testing.T) {
	eachMode(t, func(t *testing.T, mode string) {
		for steps := range 3 { // without a host, starting, and not responding
			s := newSite(t, mode, "mute")
			for range steps {
				_ = slices.ContainsFunc(s.all(), s.work)
			}
			require.NoError(t, s.action("c1", state.Stop).Err)
			s.settle()
			require.Equal(t, state.Exited, s.app().Status.State, "after %d steps", steps)
			require.Equal(t, state.OutcomeSucceeded, s.rollout().Outcome, "of the stop after %d steps", steps)
		}
	})
}

func TestDeployment_ChangesTheMode(t *testing.T) {
	for from := range deploymentModes {
		for _, to := range []string{"replica", "volume", "per user"} {
			t.Run(from+" to "+to, func(t *testing.T) {
				s := runningSite(t, from)
				for _, step := range [][2]string{{"error", "good 1"}, {"good 2", "good 2"}} {
					s.must(s.deployment(step[0], func(s *spec.Spec) {
						s.Replicas, s.Instances, s.Seats, s.Volumes = 0, "", 0, nil
					}, deploymentModes[to]))
					s.settle()
					require.Equal(t, step[1], s.open("u1"))
				}
			})
		}
	}
}

func TestDeployment_NeedsRoomForOneInstance(t *testing.T) {
	s := runningSite(t, "replicas")
	s.must(&state.QuotaSet{Project: "p1", Quota: state.Quota{Running: count(3)}})
	require.ErrorContains(t, s.apply(s.deployment("good 2")).Err, "extra instance")
	require.Equal(t, "good 1", s.app().Spec.Command)

	s.must(&state.QuotaSet{Project: "p1", Quota: state.Quota{Running: count(4)}})
	s.must(s.deployment("good 2"))
	s.run(func() {})
	require.Equal(t, "good 2", s.response("u1"))
	require.Contains(t, s.must(s.deployment("good 3")).(state.Container).Deployment.Reason.String(), "Waiting")
	s.settleChecking(func() { require.NotEmpty(t, s.response("u1")) })
	require.Equal(t, "good 3", s.response("u1"))
	require.Len(t, s.all(), 3)
}

func TestDeployment_KeepsThePreviousSecrets(t *testing.T) {
	s := runningSite(t, "replica")
	s.must(s.updated(func(to *spec.Spec) { to.Environment = []byte(`{"KEY":"<masked>","OPEN":"plain"}`) }))
	s.settle()
	u := s.deployment("mute", func(to *spec.Spec) {
		to.Environment, to.SecretKeys = []byte(`{"KEY":"<masked>","OPEN":"<masked>"}`), []string{"KEY", "OPEN"}
	})
	u.Secrets = map[string][]byte{"KEY": []byte("second"), "OPEN": []byte("hidden")}
	s.must(u)
	var rotation state.SecretsResealed
	s.view(func(tx *state.Tx) error {
		return tx.EachSealed(func(v state.SealedValue) bool {
			rotation.Values = append(rotation.Values, state.ResealedValue{Was: state.SealedSum(v.Sealed),
				SealedValue: state.SealedValue{Context: v.Context, Sealed: append(v.Sealed, " resealed"...)}})
			return true
		})
	})
	s.must(&rotation)
	for _, in := range s.all() {
		require.Equal(t, map[bool]string{true: "second", false: "first"}[in.Trial]+" resealed",
			string(in.Secrets["KEY"]))
	}
	s.settle()
	require.Equal(t, map[string][]byte{"KEY": []byte("first resealed")}, s.app().Secrets)
	require.Contains(t, string(s.app().Spec.Environment), "plain")

	u.Spec.Command, u.Seen = "good 2", s.app().ModifiedAt
	s.must(u)
	s.settle()
	require.NotContains(t, string(s.revisions("c1")[1].Environment), "plain")
}

func TestDeployment_FailsIfTheTrialFillsTheDisk(t *testing.T) {
	s := runningSite(t, "replica")
	s.must(s.deployment("mute"))
	s.run(func() {})
	for _, in := range s.all() {
		if in.Trial {
			s.must(&state.SizesMeasured{Node: "n1", LowDisk: true, At: s.now, Samples: []state.SizeSample{
				{Users: []state.DiskUser{{Instance: in.ID, DockerID: in.DockerID}}, Bytes: 1 << 40, At: s.now,
					Filling: true},
			}})
		}
	}
	s.run(func() {})
	require.Equal(t, state.OutcomeFailed, s.app().Deployment.Outcome)
	require.Contains(t, s.app().Deployment.Reason.String(), "nearly filled the disk")
	require.Equal(t, "good 1", s.response("u1"))
}

// The leader would repeat a rejected restart in each pass, and never get to its later work.
func TestDeployment_HandsOverAfterTheRulesHaveChanged(t *testing.T) {
	s := runningSite(t, "single")
	s.must(s.deployment("good 2"))
	s.run(func() {})
	s.must(&state.ImageAllowListSet{Patterns: []string{"another"}})
	s.settleChecking(func() { require.Equal(t, "good 2", s.response("u1")) })
	require.Len(t, s.all(), 1)
	require.Error(t, s.action("c1", state.Restart).Err)
}

func TestDeployment_RepeatedWithoutChanges(t *testing.T) {
	s := newSite(t, "replica", "good 1")
	cancel := func() {
		require.NoError(t, s.action("c1", state.Stop).Err)
		s.settle()
	}
	cancel()
	require.True(t, s.revisions("c1")[0].Failed)
	s.must(s.deployment("good 1"))
	s.settle()
	require.False(t, s.revisions("c1")[0].Failed, "a rollback would skip it")

	cancel()
	s.must(s.deployment("good 1"))
	cancel()
	s.must(s.deployment("crash"))
	s.settle()
	require.Equal(t, "good 1", s.app().Spec.Command)
}

func TestDeployment_KeepsTheVolumesOfThePreviousRevision(t *testing.T) {
	s := runningSite(t, "volume")
	neighbor := container("c2")
	neighbor.Volumes = s.app().Spec.Volumes
	s.must(&state.ContainerCreated{Container: neighbor})
	s.must(s.deployment("mute", func(to *spec.Spec) { to.Volumes = nil }))
	s.run(func() {})
	c, _ := s.container("c2")
	s.view(func(tx *state.Tx) error {
		fate, err := tx.Volumes().Fate(&c)
		require.Equal(t, state.VolumeFate{Kept: []string{"data"}}, fate)
		return err
	})
}

// Whatever interrupts deployments, each ends, and only code that has responded remains.
func TestDeployment_RandomInterruptions_Whole(t *testing.T) {
	modes := []string{"replica", "replicas", "single", "volume", "per user", "seats"}
	for seed := range testamount.Of(t, 24, 6) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(uint64(seed), 0))
			s := runningSite(t, modes[seed%len(modes)])
			for step := range 60 {
				var in state.Instance
				if all := s.all(); len(all) > 0 {
					in = all[r.IntN(len(all))]
				}
				command := []string{"good", "good", "crash", "error", "mute", "missing"}[r.IntN(6)]
				if command == "good" {
					command = fmt.Sprint("good ", step+2)
				}
				switch r.IntN(20) {
				case 0, 1, 2:
					s.apply(s.deployment(command))
				case 3:
					s.apply(s.deployment(command, func(s *spec.Spec) {
						s.Replicas, s.Instances, s.Seats, s.Volumes = 0, "", 0, nil
					}, deploymentModes[modes[r.IntN(len(modes))]]))
				case 4:
					s.action("c1", []state.Action{state.Stop, state.Start, state.Restart}[r.IntN(3)])
				case 5:
					s.wait([]time.Duration{time.Second, time.Minute, time.Hour}[r.IntN(3)])
				case 6:
					s.apply(s.updated(func(to *spec.Spec) { to.Description = fmt.Sprint(step) }))
				case 7:
					s.apply(&state.InstanceWanted{Container: "c1", ID: fmt.Sprint("i", step), User: "u1", Time: s.now})
				case 8:
					s.apply(&state.ContainerLost{Container: in.ID, Generation: in.Status.Generation, From: "n1",
						To: "n1", At: s.now})
				case 9:
					s.run(func() {})
				default:
					s.work(in)
				}
			}
			s.settle()
			c := s.app()
			require.Empty(t, c.Deployment.Phase)
			require.Contains(t, c.Spec.Command, "good")
			require.Empty(t, c.StandIn)
			if c.Status.Active() {
				require.Equal(t, c.Spec.Command, s.open("u2"))
			}
		})
	}
}
