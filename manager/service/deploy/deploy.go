// Package deploy creates or updates a container from an uploaded bundle: it selects the runtime, applies kiosc.yaml and
// starts the app. It does not wait for the app to respond.
//
// Invariants:
//   - All input is validated before anything changes, and a dry run validates the same way.
//   - If code and settings are unchanged and the app runs, nothing is written.
//   - A setting changes only if the deployment specifies it, a new runtime has it, or the instance mode requires it.
//   - kiosc.yaml is never stored or logged, and no result contains a secret value.
package deploy

import (
	"context"
	"encoding/json"
	"time"

	"kiosc/cluster/bundle"
	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/bundles"
	"kiosc/manager/service/templates"
)

// stopPatience is how long a deployment waits for an app to stop. A request has 30 seconds in total.
const stopPatience = 20 * time.Second

// Config holds the dependencies of a Service.
type Config struct {
	Node      *consensus.Node
	Apps      *apps.Service
	Templates *templates.Service
	Bundles   *bundles.Service
	Store     *bundlestore.Store
}

// Service is safe for concurrent use.
type Service struct {
	cfg   Config
	store *state.Store
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, store: cfg.Node.Store()} }

// Input describes a deployment.
type Input struct {
	// Container is the ID of the container to update. Without it, the title selects or creates one: Title, else that of
	// Settings or Config, else DefaultTitle.
	Container, Title, DefaultTitle string
	// Bundle is the ID of the uploaded code. A dry run can have Local instead.
	Bundle string
	Local  *LocalFolder
	// Runtime is optional, and overrides the one in Config.
	Runtime string
	// Config is the text of kiosc.yaml.
	Config string
	// Settings override Config. They are container fields by their REST names, in the notation of JSON or of the form.
	Settings map[string]json.RawMessage
	DryRun   bool
}

// LocalFolder describes code that has not been uploaded.
type LocalFolder struct {
	Index bundle.Index
	// Best is the result of bundle.Detect for all runtimes, and Each joins the results for the single ones.
	Best, Each []bundle.Match
}

// Result is what a deployment has done, or what a dry run would do.
type Result struct {
	// Container is the ID. It is empty in the dry run of a new container.
	Container string
	Spec      spec.Spec
	// Runtime is the name. It is empty for settings without one.
	Runtime string
	// Created means that the container is new, and Changed that it has a new revision.
	Created, Changed bool
	// Starts means that instances start or restart. Stops means that the app stops first, to change its instance mode.
	Starts, Stops bool
	// Revision has the deployed code and settings. It is 0 in a dry run.
	Revision uint64
	// Base is the ID of the bundle before the deployment, if any.
	Base        string
	Differences []apps.Difference
	Warnings    []msg.Text
	// LogPosition precedes the log lines of the deployment.
	LogPosition uint64
}

// Deploy gives a container new code and settings, or creates it, and starts it. If the user must choose a runtime, the
// error is a *RuntimeError. Errors in kiosc.yaml are reported for the field FieldConfig.
func (s *Service) Deploy(ctx context.Context, a auth.Actor, project string, in Input) (Result, error) {
	if err := a.CheckIn(s.store, project, auth.EditContainer); err != nil {
		return Result{}, err
	}
	switch {
	case in.Local != nil && !in.DryRun:
		return Result{}, fault.Field("folder", "Only a dry run can describe a folder. Upload it, and specify its bundle.")
	case in.Local == nil && in.Bundle == "":
		return Result{}, fault.Field(fieldBundle, "This field is required.")
	}
	if !in.DryRun { // a stale manager could take the folder for unchanged
		if err := s.cfg.Node.Sync(ctx); err != nil {
			return Result{}, err
		}
	}
	p, err := s.plan(ctx, a, project, in)
	if err != nil {
		return Result{}, err
	}
	r := p.result()
	if in.DryRun {
		return r, nil
	}
	if !p.exists() {
		c, err := s.cfg.Apps.CreateContainer(ctx, a, project, p.Input)
		if r.Container, r.Revision = c.ID, c.Revision; err != nil {
			return r, p.locate(err)
		}
		return r, s.start(ctx, a, c.ID, true)
	}
	if _, r.LogPosition, err = s.cfg.Apps.Logs(a, r.Container, apps.LogFilter{}, 0); err != nil {
		return r, err
	}
	r.Revision, err = s.update(ctx, p, r)
	return r, err
}

func (p *plan) result() Result {
	c := &p.before
	r := Result{
		Container:   c.ID,
		Spec:        p.Spec,
		Created:     !p.exists(),
		Changed:     len(p.Differences) > 0 || p.Input.Template != c.Template,
		Stops:       c.Mode() != p.Spec.Mode() && c.Active(),
		Starts:      startAction(c) != "",
		Base:        c.Bundle,
		Differences: p.Differences,
	}
	for _, f := range p.Spec.Changed(&c.Spec) {
		r.Starts = r.Starts || r.Changed && !f.Live || r.Stops
	}
	for _, d := range p.Differences {
		r.Starts = r.Starts || d.Variable != ""
	}
	if p.runtime != nil {
		r.Runtime = p.runtime.Name
	}
	if p.warning != "" {
		r.Warnings = append(r.Warnings, p.warning)
	}
	if r.Stops {
		r.Warnings = append(r.Warnings, "The app stops before it is updated, because its instance mode or its use of "+
			"replicas changes.")
	}
	return r
}

// update returns the revision that has the deployment.
func (s *Service) update(ctx context.Context, p *plan, r Result) (uint64, error) {
	a, c := p.actor, p.before
	if r.Stops {
		// A request that ends here must not leave the app stopped.
		ctx = context.WithoutCancel(ctx)
		if err := s.cfg.Apps.ActForUpdate(ctx, a, c.ID, state.Stop); err != nil {
			return 0, err
		}
	}
	err := s.awaitStop(ctx, c.ID)
	if err != nil {
		return 0, err
	}
	if r.Changed {
		if c, _, err = s.cfg.Apps.UpdateContainer(ctx, a, c.ID, p.Input, c.ModifiedAt); err != nil {
			if r.Stops {
				_ = s.start(ctx, a, p.before.ID, true) // the first error is the one to fix
			}
			return 0, p.locate(err)
		}
	}
	return c.Revision, s.start(ctx, a, c.ID, r.Changed)
}

// awaitStop returns when no stop is pending.
func (s *Service) awaitStop(ctx context.Context, id string) error {
	changed, stop := s.store.Watch(state.TopicContainer(id))
	defer stop()
	for deadline := time.After(stopPatience); ; {
		c, err := s.container(id)
		if err != nil || !c.Pending() || c.Action != state.Stop {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-deadline:
			return fault.New(fault.Unavailable, "The app is still stopping, so it was not updated. Deploy again when "+
				"it has stopped.")
		}
	}
}

func (s *Service) container(id string) (c state.Container, err error) {
	err = s.store.View(func(tx *state.Tx) (err error) {
		c, _, err = tx.Container(id)
		return err
	})
	return c, err
}

// start makes the app run its current revision, unless it does or is about to.
func (s *Service) start(ctx context.Context, a auth.Actor, id string, changed bool) error {
	c, err := s.container(id)
	action := startAction(&c)
	switch {
	case err != nil || action == "":
		return err
	case !changed:
		_, err = s.cfg.Apps.Act(ctx, a, id, action)
		return err
	}
	err = s.cfg.Apps.ActForUpdate(ctx, a, id, action)
	if now, _ := s.container(id); err == nil || now.Active() { // a visitor may have been faster
		return nil
	}
	if refused, ok := err.(*fault.Error); ok {
		return fault.New(refused.Code, msg.New("The deployment was saved, but the app cannot start. %s",
			refused.Sentence()))
	}
	return err
}

func startAction(c *state.Container) state.Action {
	switch {
	case c.Pending() && c.Action != state.Stop:
		return ""
	case c.State == state.Paused:
		return state.Unpause
	case !c.Active():
		return state.Start
	case c.RestartFailed():
		return state.Restart
	}
	return ""
}
