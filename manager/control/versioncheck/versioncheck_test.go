package versioncheck_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/control/lifecycle"
	"kiosc/manager/control/versioncheck"
	"kiosc/manager/managertest/memory"
)

// site is a cluster with a fake clock, and a Docker host that needs a second for each action.
type site struct {
	*memory.Cluster
	node    *memory.Manager
	checker *versioncheck.Checker

	mu         sync.Mutex
	hostAway   bool
	unenforced bool
	crashes    bool
	connected  bool
	// respond is the app. It is called without the lock.
	respond func(in *state.Instance) (int, error)
	started []string // containers, in order
	most    int      // instances that were active concurrently
}

func run(t *testing.T, test func(s *site)) {
	memory.Run(t, func(c *memory.Cluster) {
		s := &site{Cluster: c, node: c.Manager("m1", nil)}
		s.respond = func(*state.Instance) (int, error) { return 200, nil }
		s.checker = versioncheck.New(versioncheck.Config{
			Node:     s.node,
			Store:    c.Store,
			Hosts:    s,
			Progress: func(string) (msg.Text, int) { return "host1 is not connected.", -1 },
			Unenforced: func(*state.Instance) bool {
				s.mu.Lock()
				defer s.mu.Unlock()
				return s.unenforced
			},
			Request: func(_ context.Context, in *state.Instance) (int, error) { return s.respond(in) },
			Secrets: func(*state.Instance) []string { return nil },
		})
		for _, name := range []string{"owner", "publisher", "delegate"} {
			c.Do(&state.UserCreated{User: state.User{ID: name, Name: name, Active: true}})
		}
		c.Do(&state.ProjectCreated{Project: state.Project{ID: "p", Title: "Mice", Type: state.TypeProject}, Owner: "owner"})
		c.Do(&state.RoleAssigned{ID: "r1", Project: "p", User: "publisher", Role: state.Contributor})
		c.Do(&state.RoleAssigned{ID: "r2", Project: "p", User: "delegate", Role: state.Delegate})
		c.Do(&state.NodeRegistered{Node: state.Node{ID: "n1", Name: "host1"}})
		var host sync.WaitGroup
		defer host.Wait()
		ctx, stop := context.WithCancel(c.T.Context())
		defer stop()
		host.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(time.Second) {
				s.obey()
			}
		})
		test(s)
	})
}

func (s *site) Reachable(string) (reachable, shuttingDown bool) { return true, false }

func (s *site) Visits(string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.connected {
		return 1
	}
	return 0
}

func (s *site) set(flag *bool, value bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*flag = value
}

func (s *site) obey() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var pending []state.Instance
	active := 0
	s.View(func(tx *state.Tx) error {
		return tx.EachInstance(func(in state.Instance) bool {
			if in.Status.Pending() && !s.hostAway && !(s.unenforced && in.Status.Starting()) {
				pending = append(pending, in)
			}
			if in.Status.Pending() || in.Status.Active() {
				active++
			}
			return true
		})
	})
	s.most = max(s.most, active)
	for _, in := range pending {
		r := &state.ContainerReported{Container: in.ID, Node: "n1", Generation: in.Status.Generation, Seq: 1,
			Done: true, State: in.Status.Expected(), DockerID: "d", Time: time.Now().UTC()}
		if in.Status.Starting() {
			s.started = append(s.started, in.Container)
		}
		if in.Status.Starting() && s.crashes {
			r.State, r.Lines = state.Failed, []state.LogEntry{{Time: r.Time, Level: state.Severe, Text: "no such file"}}
		}
		if in.Node == "" {
			s.Do(&state.ContainerPlaced{Container: in.ID, Generation: in.Status.Generation, Node: "n1"})
		}
		s.Do(r)
	}
}

func (s *site) publish(id string, edit func(*spec.Spec)) {
	c := &state.VersionPublished{ID: id, Project: "p", Version: state.Version{Name: id, User: "publisher"}}
	c.Spec = spec.Spec{Title: "Atlas", Port: 80, Timeout: 60, InactivityDays: 7}
	c.Spec.Repository, c.Spec.Tag, _ = strings.Cut(spec.DemoImage, ":")
	if edit != nil {
		edit(&c.Spec)
	}
	s.Do(c)
}

func (s *site) check() string {
	s.T.Helper()
	summary, err := s.checker.Run(s.T.Context())
	require.NoError(s.T, err)
	return summary.String()
}

func (s *site) last(id string) (check state.VersionCheck) {
	s.View(func(tx *state.Tx) (err error) {
		check, err = tx.VersionCheck(id)
		return err
	})
	return check
}

// awake counts the instances that run or are starting.
func (s *site) awake(id string) (n int) {
	s.View(func(tx *state.Tx) error {
		all, err := tx.InstancesOf(id)
		for _, in := range all {
			if in.Status.Active() || in.Status.Differs() {
				n++
			}
		}
		return err
	})
	return n
}

func (s *site) notices(user string) (kinds []state.NoticeKind) {
	s.View(func(tx *state.Tx) error {
		all, err := tx.NoticesOf(user)
		for _, n := range all {
			kinds = append(kinds, n.Kind)
		}
		return err
	})
	return kinds
}

type storeNode struct {
	*memory.Manager
	store *state.Store
}

func (n storeNode) Store() *state.Store { return n.store }

// sync runs the task that the leader repeats every minute.
func (s *site) sync() {
	_, err := lifecycle.New(lifecycle.Config{
		Node:       storeNode{s.node, s.Store},
		Grace:      func() time.Duration { return lifecycle.DefaultGrace },
		KeepSilent: func() bool { return true },
		Logger:     slog.New(slog.DiscardHandler),
	}).Sync(s.T.Context())
	require.NoError(s.T, err)
	memory.Pass(2 * time.Second)
}

func TestRun_StartsAndStopsEachModeOneAtATime(t *testing.T) {
	run(t, func(s *site) {
		s.publish("shared", nil)
		s.publish("own", func(app *spec.Spec) {
			app.Instances, app.Parameters = spec.PerUser, map[string]string{"set": "choice a b", "n": "number 2 9"}
		})
		s.publish("seats", func(app *spec.Spec) { app.Instances, app.Seats = spec.Seats, 3 })
		s.publish("text", func(app *spec.Spec) {
			app.Instances, app.Parameters = spec.PerUser, map[string]string{"gene": "text"}
		})
		values := make(map[string]map[string]string)
		s.respond = func(in *state.Instance) (int, error) {
			values[in.Container] = in.Values
			return 404, nil
		}
		require.Equal(s.T, "Versions that respond: 3, that do not respond: 0, that could not be checked: 1", s.check())
		require.ElementsMatch(s.T, []string{"shared", "own", "seats"}, s.started)
		require.Equal(s.T, 1, s.most)
		require.Equal(s.T, map[string]string{"set": "a", "n": "2"}, values["own"])
		require.Contains(s.T, s.last("text").Reason, "parameter")
		for _, id := range s.started {
			require.Equal(s.T, state.CheckPassed, s.last(id).Result, id)
			require.Zero(s.T, s.awake(id), id)
			s.View(func(tx *state.Tx) error {
				_, used, err := tx.LastAccess(id)
				require.Zero(s.T, used, id)
				return err
			})
		}
		require.Empty(s.T, s.notices("owner"))
	})
}

func TestRun_NotifiesOnceOfFailureAndOfRecovery(t *testing.T) {
	run(t, func(s *site) {
		s.publish("v1", nil)
		s.set(&s.crashes, true)
		s.check()
		require.Equal(s.T, "no such file", s.last("v1").Reason)
		require.Zero(s.T, s.awake("v1"), "nothing is left to retry")

		s.set(&s.crashes, false)
		s.respond = func(*state.Instance) (int, error) { return 0, errors.New("refused") }
		s.check()
		s.respond = func(*state.Instance) (int, error) { return 500, nil }
		s.check()
		require.Equal(s.T, "The app responds with HTTP status 500.", s.last("v1").Reason)
		require.Equal(s.T, []state.NoticeKind{state.NoticeVersionDown}, s.notices("owner"))

		ready := time.Now().Add(3 * time.Minute)
		s.respond = func(*state.Instance) (int, error) {
			if time.Now().Before(ready) {
				return 503, nil
			}
			return 200, nil
		}
		s.check()
		s.check()
		for _, user := range []string{"owner", "publisher"} {
			require.Equal(s.T, []state.NoticeKind{state.NoticeVersionDown, state.NoticeVersionRecovered}, s.notices(user))
		}
		require.Empty(s.T, s.notices("delegate"))
	})
}

func TestRun_KeepsWhatUsersNeed(t *testing.T) {
	now := func() time.Time { return time.Now().UTC() }
	for name, visit := range map[string]func(s *site){
		"connection":   func(s *site) { s.set(&s.connected, true) },
		"loading page": func(s *site) { s.Do(&state.VersionRequested{Container: "v1"}) },
		"request": func(s *site) {
			s.Do(&state.AppsAccessed{Accesses: []state.Access{{Container: "v1", User: "owner", First: now(), Last: now()}}})
		},
		"restart": func(s *site) {
			s.Do(&state.ActionRequested{Container: "v1", Action: state.Restart, User: "owner", Time: now()})
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(s *site) {
				s.publish("v1", nil)
				s.respond = func(*state.Instance) (int, error) { visit(s); return 200, nil }
				s.check()
				memory.Pass(time.Minute)
				require.Equal(s.T, 1, s.awake("v1"))

				s.set(&s.connected, false)
				s.respond = func(*state.Instance) (int, error) { return 200, nil }
				starts, before := len(s.started), s.last("v1").At
				s.check()
				require.True(s.T, s.last("v1").At.After(before))
				require.Equal(s.T, 1, s.awake("v1"), "a running version is checked without a stop")
				require.Len(s.T, s.started, starts)
			})
		})
	}
}

func TestRun_DoesNotBlameTheVersionForTheSite(t *testing.T) {
	run(t, func(s *site) {
		s.publish("v1", nil)
		s.set(&s.hostAway, true)
		s.check()
		require.Equal(s.T, state.CheckSkipped, s.last("v1").Result)
		require.Contains(s.T, s.last("v1").Reason, "host1 is not connected")
		require.Zero(s.T, s.awake("v1"))

		s.set(&s.hostAway, false)
		s.Do(&state.QuotaSet{Project: "p", Quota: state.Quota{Running: new(int64(0))}})
		s.check()
		require.Equal(s.T, state.CheckSkipped, s.last("v1").Result)
		require.Contains(s.T, s.last("v1").Reason, "quota")
		require.Empty(s.T, s.notices("owner"))
	})
}

func TestRun_SkipsAVersionWhoseHostEnforcesNoEgressPolicy(t *testing.T) {
	run(t, func(s *site) {
		s.publish("v1", nil)
		s.check() // places it
		s.set(&s.unenforced, true)
		s.check()
		require.Equal(s.T, state.CheckSkipped, s.last("v1").Result)
	})
}

// interrupt ends the leadership during the first request of a run.
func (s *site) interrupt() {
	ctx, lose := context.WithCancel(s.T.Context())
	defer lose()
	s.respond = func(*state.Instance) (int, error) { lose(); return 0, ctx.Err() }
	_, err := s.checker.Run(ctx)
	require.ErrorIs(s.T, err, context.Canceled)
}

func TestRun_LeaderChangesStarveAndStrandNothing(t *testing.T) {
	run(t, func(s *site) {
		s.publish("a", nil)
		s.publish("b", func(app *spec.Spec) { app.Instances = spec.PerUser })
		s.publish("c", nil)
		for range 3 {
			s.interrupt()
		}
		require.Equal(s.T, []string{"a", "b", "c"}, s.started)
		require.Equal(s.T, []int{0, 0, 1}, []int{s.awake("a"), s.awake("b"), s.awake("c")})

		s.sync()
		require.Equal(s.T, 1, s.awake("c"), "its check could still be running")
		memory.Pass(state.MaxTrial)
		s.sync()
		require.Zero(s.T, s.awake("c"), "even without another run")
		require.Empty(s.T, s.notices("owner"))
	})
}

func TestRun_SkipsAVersionThatIsWithdrawnMeanwhile(t *testing.T) {
	run(t, func(s *site) {
		s.publish("a", nil)
		s.publish("b", nil)
		s.respond = func(in *state.Instance) (int, error) {
			if in.Container == "a" {
				s.Do(&state.VersionWithdrawn{ID: "a", At: time.Now().UTC()})
				return 0, errors.New("reset")
			}
			return 200, nil
		}
		require.Equal(s.T, "Versions that respond: 1, that do not respond: 0, that could not be checked: 0", s.check())
		require.Empty(s.T, s.notices("owner"))
	})
}

func TestSync_KeepsAVersionUnderReviewRunning(t *testing.T) {
	run(t, func(s *site) {
		s.publish("v1", nil)
		s.publish("v2", nil)
		now := time.Now().UTC()
		s.Do(&state.LinkCreated{Link: state.Link{ID: "l", Hash: []byte("h"), Container: "v1", Label: "Journal",
			Review: true, MaxVisitors: 1, CreatedAt: now, ExpiresAt: now.Add(time.Hour)}})
		stop := func() {
			s.Do(&state.ActionRequested{Container: "v1", Action: state.Stop, User: "owner", Time: time.Now().UTC()})
			memory.Pass(2 * time.Second)
			require.Zero(s.T, s.awake("v1"))
		}
		s.check()
		require.Equal(s.T, []int{1, 0}, []int{s.awake("v1"), s.awake("v2")})
		stop()
		s.sync()
		require.Equal(s.T, []int{1, 0}, []int{s.awake("v1"), s.awake("v2")})

		memory.Pass(time.Hour)
		stop()
		s.sync()
		require.Zero(s.T, s.awake("v1"), "the link has expired")
	})
}
