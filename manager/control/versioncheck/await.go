package versioncheck

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// Together with appcheck.Patience, these limits stay below state.MaxTrial.
const (
	// hostPatience is how long a version may lack a reachable Docker host.
	hostPatience = time.Minute
	// startPatience includes pulling or copying the image.
	startPatience = 15 * time.Minute
	// responsePatience is how long a running app may take for its first good response.
	responsePatience = 5 * time.Minute
	requestTimeout   = time.Minute
	stopPatience     = time.Minute

	// A version is polled after every state change, and at this interval.
	pollEvery = 2 * time.Second
)

// snapshot is a version at one moment.
type snapshot struct {
	container   state.Container
	instances   []state.Instance
	blocked     bool
	unstartable error
}

var errWithdrawn = fault.New(fault.NotFound, "There is no such published version.")

func (c *Checker) read(id string) (s snapshot, err error) {
	err = c.cfg.Store.View(func(tx *state.Tx) (err error) {
		var ok bool
		if s.container, ok, err = tx.Version(id); err != nil || !ok {
			return cmp.Or[error](err, errWithdrawn)
		}
		project, _, projectErr := tx.Project(s.container.Project)
		s.blocked, s.unstartable = project.Access != nil && project.Access.Blocked, tx.Unstartable(&s.container)
		s.instances, err = tx.InstancesOf(id)
		return errors.Join(projectErr, err)
	})
	return s, err
}

// poll calls done with the current state of a version until it returns true.
func (c *Checker) poll(ctx context.Context, id string, done func(*snapshot) bool) error {
	changed, stop := c.cfg.Store.Watch(state.TopicContainer(id))
	defer stop()
	for {
		s, err := c.read(id)
		if err != nil || done(&s) {
			return cmp.Or(ctx.Err(), err)
		}
		select {
		case <-changed:
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (c *Checker) awaitStop(ctx context.Context, id string) error {
	began := time.Now()
	return c.poll(ctx, id, func(s *snapshot) bool {
		return time.Since(began) >= stopPatience ||
			!slices.ContainsFunc(s.instances, func(in state.Instance) bool {
				return in.Status.Pending() && !in.Status.Active()
			})
	})
}

// phase is how far an instance has come. A version is as far as its furthest instance.
type phase int

const (
	gone phase = iota // nothing is left to wait for
	homeless
	starting
	running
	responding
)

var patience = map[phase]time.Duration{homeless: hostPatience, starting: startPatience, running: responsePatience}

// await waits for a response. Otherwise it returns the verdict of the phase that has taken too long.
func (c *Checker) await(ctx context.Context, id string, trial state.Trial) (v verdict, err error) {
	since := make(map[phase]time.Time)
	var in *state.Instance
	err = c.poll(ctx, id, func(s *snapshot) bool {
		var reached phase
		reached, v, in = c.furthest(ctx, s, trial)
		if since[reached].IsZero() {
			since[reached] = time.Now()
		}
		return time.Since(since[reached]) >= patience[reached]
	})
	switch {
	case err != nil || in == nil:
	case v.result == state.CheckPassed && c.mayRunCode(in, trial):
		v = c.runCode(ctx, in)
	case v.result == state.CheckFailed && state.OutputExplains(v.reason):
		v.reason = c.explain(ctx, in, v.reason)
	}
	return v, cmp.Or(err, ctx.Err())
}

func (c *Checker) furthest(ctx context.Context, s *snapshot, trial state.Trial) (reached phase, v verdict,
	best *state.Instance) {
	v = skipped("The version was stopped or paused during the check.")
	if len(s.instances) == 0 && s.container.Status.Reason != "" { // a quota has refused the replicas
		v = skipped(msg.Stored(s.container.Status.Reason, s.container.Status.ReasonMsg))
	}
	for i := range s.instances {
		in := &s.instances[i]
		// A user's broken session says nothing about the version.
		if in.Status.Expected() != state.Running || in.Visitor != "" && !in.Status.Active() && in.ID != trial.Workload {
			continue
		}
		if p, verdict := c.examine(ctx, in); p >= reached {
			reached, v, best = p, verdict, in
		}
		if reached == responding {
			break
		}
	}
	return reached, v, best
}

// examine returns an instance's phase, and the verdict if it gets no further.
func (c *Checker) examine(ctx context.Context, in *state.Instance) (phase, verdict) {
	reachable, _ := c.cfg.Hosts.Reachable(in.Node)
	switch {
	case !in.Status.Active():
		return gone, failed(cmp.Or(msg.Stored(in.Status.Reason, in.Status.ReasonMsg), "The app has exited."))
	case in.Node == "" || !reachable || in.Status.Starting() && c.cfg.Unenforced != nil && c.cfg.Unenforced(in):
		why, _ := c.cfg.Progress(in.ID)
		return homeless, skipped(msg.Join(" ", "No Docker host could run the version.", why))
	case !in.Serves():
		return starting, failed(msg.New("The app did not start within %s.", msg.Duration(startPatience)))
	case in.Closed != nil:
		_, cause := in.Closed.Diagnosis()
		return running, failed(msg.New("The app does not accept connections: %s", cause))
	case in.Status.Silent:
		return running, failed("The app is running but does not respond at its heartbeat URL.")
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	switch status, err := c.cfg.Request(ctx, in); {
	case err != nil:
		return running, failed("The app is running but does not respond to HTTP requests.")
	case status >= http.StatusInternalServerError:
		return running, failed(msg.New("The app responds with HTTP status %d.", status))
	}
	return responding, verdict{result: state.CheckPassed}
}
