// Package versioncheck verifies that published versions still work. It runs as a periodic task on the leader.
//
// Invariants:
//   - One version is checked at a time, the least recently checked first.
//   - A check is not a use. It stops only what it has started, and only if no user has come.
//   - What the site lacks, such as quota or a Docker host, skips a check instead of failing it.
//   - A start is recorded in the state, so the next leader undoes it.
package versioncheck

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/appcheck"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// TaskName is the name of the periodic task.
const TaskName = "check-versions"

// Node commits commands.
type Node interface {
	Propose(ctx context.Context, c state.Command) (any, error)
}

// Hosts is the leader's live view of the Docker hosts.
type Hosts interface {
	Reachable(node string) (reachable, shuttingDown bool)
	// Visits counts the connections of users to an instance, through all managers.
	Visits(instance string) int
}

// Config holds the dependencies of a Checker.
type Config struct {
	Node  Node
	Store *state.Store
	Hosts Hosts
	// Progress explains why an instance has no Docker host yet.
	Progress func(instance string) (text msg.Text, percent int)
	// Unenforced reports whether an instance waits because its host does not enforce egress policies. It is optional.
	Unenforced func(in *state.Instance) bool
	// Request returns the HTTP status of an instance's start page. It must not count as a visit.
	Request func(ctx context.Context, in *state.Instance) (status int, err error)
	// App returns how to reach an instance for the check of its code, which must not count as a visit either.
	App func(in *state.Instance) appcheck.App
	// Secrets returns the values that a result must not show.
	Secrets func(in *state.Instance) []string
}

// Checker runs the checks. Run must not be called concurrently.
type Checker struct{ cfg Config }

// New returns a Checker.
func New(cfg Config) *Checker { return &Checker{cfg} }

// verdict is the result of one check. The zero value means that there is none yet.
type verdict struct {
	result state.CheckResult
	reason msg.Text
}

func failed(reason msg.Text) verdict  { return verdict{state.CheckFailed, reason} }
func skipped(reason msg.Text) verdict { return verdict{state.CheckSkipped, reason} }

// Run checks every published version.
func (c *Checker) Run(ctx context.Context) (summary msg.Text, err error) {
	if err := c.endInterrupted(ctx); err != nil {
		return "", err
	}
	versions, err := c.versions()
	if err != nil {
		return "", err
	}
	count := make(map[state.CheckResult]int)
	for _, v := range versions {
		result, err := c.check(ctx, v.id)
		if err != nil && fault.CodeOf(err) != fault.NotFound { // withdrawn in the meantime
			return "", err
		}
		count[result]++
	}
	return msg.New("Versions that respond: %d, that do not respond: %d, that could not be checked: %d",
		count[state.CheckPassed], count[state.CheckFailed], count[state.CheckSkipped]), nil
}

type version struct {
	id   string
	last state.VersionCheck
}

// versions lists the least recently checked first, so that interrupted runs still reach all of them.
func (c *Checker) versions() (list []version, err error) {
	err = c.cfg.Store.View(func(tx *state.Tx) error {
		var unreadable error
		err := tx.EachContainer(func(one state.Container) bool {
			if one.Published() {
				v := version{id: one.ID}
				v.last, unreadable = tx.VersionCheck(one.ID)
				list = append(list, v)
			}
			return unreadable == nil
		})
		return errors.Join(err, unreadable)
	})
	slices.SortStableFunc(list, func(a, b version) int { return a.last.At.Compare(b.last.At) })
	return list, err
}

// endInterrupted stops what a former leader has started, which also moves that version to the end of the list.
func (c *Checker) endInterrupted(ctx context.Context) error {
	versions, err := c.versions()
	for _, v := range versions {
		if err == nil && v.last.Trial.Workload != "" {
			err = c.end(ctx, state.CheckInterrupted(v.id, now()))
		}
	}
	return err
}

func now() time.Time { return time.Now().UTC() }

func (c *Checker) check(ctx context.Context, id string) (state.CheckResult, error) {
	if err := c.awaitStop(ctx, id); err != nil {
		return "", err
	}
	trial, v, err := c.start(ctx, id)
	if err == nil && v.result == "" {
		v, err = c.await(ctx, id, trial)
	}
	if err != nil {
		return "", err
	}
	reason := msg.Truncate(v.reason, state.MaxCheckReason)
	return v.result, c.end(ctx, &state.VersionCheckEnded{
		Container: id,
		Result:    v.result,
		Reason:    reason.String(),
		ReasonMsg: reason,
		At:        now(),
	})
}

// start returns a verdict if the version cannot be started.
func (c *Checker) start(ctx context.Context, id string) (trial state.Trial, v verdict, err error) {
	s, err := c.read(id)
	if err != nil {
		return trial, v, err
	}
	values, complete := sampleValues(&s.container.Spec)
	var refused *fault.Error
	switch running := slices.ContainsFunc(s.instances, func(in state.Instance) bool { return in.Status.Active() }); {
	case s.blocked:
		return trial, skipped("The project is blocked."), nil
	case running:
		return trial, v, nil
	case errors.As(s.unstartable, &refused):
		return trial, failed(refused.Sentence()), nil
	case !complete:
		return trial, skipped("The version needs a text or file parameter, which only a user can specify."), nil
	}
	got, err := c.cfg.Node.Propose(ctx,
		&state.VersionCheckStarted{Container: id, Instance: uuid.NewString(), Values: values, At: now()})
	if errors.As(err, &refused) && (refused.Code == fault.Conflict || refused.Code == fault.TooMany) {
		return trial, skipped(refused.Sentence()), nil
	}
	trial, _ = got.(state.Trial)
	return trial, v, err
}

// sampleValues returns a valid value for each parameter, if the definitions name one.
func sampleValues(app *spec.Spec) (values map[string]string, complete bool) {
	values = make(map[string]string)
	for _, p := range app.ParametersOf() {
		switch p.Kind {
		case spec.ChoiceParameter:
			values[p.Name] = p.Choices[0]
		case spec.NumberParameter:
			values[p.Name] = strconv.FormatFloat(p.Min, 'f', -1, 64)
		default:
			return nil, false
		}
	}
	return values, true
}

// end commits the result, and waits for the stop, so that the next version does not run concurrently.
func (c *Checker) end(ctx context.Context, ended *state.VersionCheckEnded) error {
	s, err := c.read(ended.Container)
	if err == nil {
		ended.Connected = slices.ContainsFunc(s.instances, func(in state.Instance) bool {
			return c.cfg.Hosts.Visits(in.ID) > 0
		})
		_, err = c.cfg.Node.Propose(ctx, ended)
	}
	if err == nil {
		err = c.awaitStop(ctx, ended.Container)
	}
	if fault.CodeOf(err) == fault.NotFound {
		return nil
	}
	return err
}
