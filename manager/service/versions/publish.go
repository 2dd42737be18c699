package versions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/limiter"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/operation"
	"kiosc/manager/service/timeline"
)

const (
	// FirstStep is the step with which publishing begins.
	FirstStep msg.Text = "Checking the stored files"
	// connectPatience is how long publishing waits for agents to connect, and recheckEvery how often it checks.
	connectPatience = 20 * time.Second
	recheckEvery    = 100 * time.Millisecond
	// maxPublishing and maxUserPublishing limit the running operations. Further ones are queued.
	maxPublishing     = 8
	maxUserPublishing = 4 // as many as a user can read volumes concurrently
)

// Progress is the current step of publishing, with the number of bytes that it has read.
type Progress = operation.Progress

// publishInput is stored, so it has no settings and no secrets. Each attempt plans again.
type publishInput struct {
	App, Name string
	Revision  uint64
	// User keeps a user from joining, and then canceling, the request of another.
	User string `cbor:",omitempty"`
}

// publishRun has the version's ID as its result. That is also the operation's ID, so it is the same in each attempt.
type publishRun = operation.Run[publishInput, string]

func (s *Service) publishKind() operation.Kind[publishInput, string] {
	slots := limiter.NewFair(maxPublishing, maxUserPublishing)
	return operation.Kind[publishInput, string]{
		Name:       "publish",
		Permission: auth.PublishVersion,
		Timeout:    6 * time.Hour,
		MaxPerUser: 24,
		TooMany:    "Too many versions are being published. Try again in a few minutes.",
		TooSlow: "Publishing took too long, so nothing was published. Reduce the size of the volumes, or ask an " +
			"administrator to check the content store.",
		Run: func(ctx context.Context, r *publishRun) (string, error) {
			release, err := r.Acquire(ctx, slots, r.Input.User)
			if err != nil {
				return "", err
			}
			defer release()
			return s.runPublish(ctx, r)
		},
	}
}

// Publishing is an operation that StartPublish has started or joined.
type Publishing struct {
	// ID is that of the operation, and of the version if it succeeds.
	ID string

	service *Service
	actor   auth.Actor
}

// StartPublish starts to freeze a revision, which can take minutes, and returns without waiting. If the operation
// fails or is canceled, nothing is published.
func (s *Service) StartPublish(ctx context.Context, a auth.Actor, app string, in Input) (Publishing, error) {
	p, err := s.plan(a, app, in, uuid.NewString())
	if err != nil {
		return Publishing{}, err
	}
	if s.cfg.ImageArchive == nil || s.cfg.Bundles == nil {
		return Publishing{}, fault.New(fault.Conflict, "Published versions need a content store. Ask an administrator "+
			"to set one up.")
	}
	e := p.event(a)
	e.Extra = nil // only a success has a version
	op, _, err := s.publishing.Start(ctx, operation.Request[publishInput]{
		Input: publishInput{App: p.App.ID, Name: in.Name, Revision: p.Revision, User: a.User.ID},
		Key:   "publish/" + p.App.ID + "/" + strings.ToLower(in.Name),
		Subject: state.OperationSubject{Type: state.SubjectContainer, Project: p.App.Project, ID: p.App.ID,
			Name: p.App.Spec.Title},
		Title: msg.New("Publish version %s of %s", in.Name, p.App.Spec.Title),
		Actor: a,
		Event: &e,
	})
	if errors.Is(err, operation.ErrBusy) {
		err = fault.Field("name", "A version with this name is already being published.")
	}
	if err != nil {
		return Publishing{}, err
	}
	return Publishing{ID: op.ID, service: s, actor: a}, nil
}

// Wait returns the version. Publishing continues if ctx ends. progress is optional, and is called twice a second.
func (p Publishing) Wait(ctx context.Context, progress func(Progress)) (View, error) {
	id, err := p.service.publishing.Wait(ctx, p.ID, progress)
	if errors.Is(err, state.ErrOperationCanceled) {
		err = fault.New(fault.Conflict, "Publishing was canceled, so nothing was published.")
	}
	if err != nil {
		return View{}, err
	}
	return p.service.Get(p.actor, id)
}

// Publish is StartPublish followed by Wait.
func (s *Service) Publish(ctx context.Context, a auth.Actor, app string, in Input,
	progress func(Progress)) (View, error) {
	p, err := s.StartPublish(ctx, a, app, in)
	if err != nil {
		return View{}, err
	}
	return p.Wait(ctx, progress)
}

func (p *Plan) event(a auth.Actor) state.Event {
	c := &p.command
	return event(a, &View{ID: c.ID, Project: c.Project, App: p.App.ID, Title: p.App.Spec.Title}, "publish_version",
		msg.New("publish revision %d of app {container} as version %s", p.Revision, c.Version.Name))
}

func (s *Service) runPublish(ctx context.Context, r *publishRun) (string, error) {
	r.Report(Progress{Step: FirstStep})
	if err := s.awaitHosts(ctx); err != nil {
		return "", err
	}
	a, err := r.Actor()
	if err != nil {
		return "", err
	}
	p, err := s.plan(a, r.Input.App, Input{Name: r.Input.Name, Revision: r.Input.Revision}, r.Operation.ID)
	if err != nil {
		return "", err
	}
	c := &p.command
	if err := s.freeze(ctx, a, c, r.Report); err != nil {
		return "", err
	}
	if a, err = r.Actor(); err != nil { // minutes may have passed
		return "", err
	}
	if err := a.CheckIn(s.store, c.Project, auth.PublishVersion); err != nil {
		return "", err
	}
	c.Version.At = timeline.Now()
	_, err = r.Finish(operation.Outcome[string]{Result: c.ID, Effect: c, Event: new(p.event(a))})
	return "", err
}

// awaitHosts gives agents time to connect to a new leader, so that a resumed operation does not fail. Any host may be
// the one that has the image.
func (s *Service) awaitHosts(ctx context.Context) error {
	connecting := func(n state.Node) bool {
		reachable, _ := s.cfg.Reachable(n.ID)
		return n.Health == state.Ready && !n.NeverConnected() && !reachable
	}
	for began := time.Now(); s.cfg.Reachable != nil && time.Since(began) < connectPatience; {
		var hosts []state.Node
		if err := s.store.View(func(tx *state.Tx) (err error) {
			hosts, err = tx.Agents()
			return err
		}); err != nil {
			return fmt.Errorf("listing the Docker hosts: %w", err)
		}
		if !slices.ContainsFunc(hosts, connecting) {
			break
		}
		if err := backoff.Sleep(ctx, recheckEvery); err != nil {
			return err
		}
	}
	return nil
}
