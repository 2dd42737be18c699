// Package deploy creates or updates a container from an uploaded bundle: it selects the runtime, applies kiosc.yaml and
// begins a state.Deployment. It does not wait for the app to respond. It also compares what revisions have deployed.
//
// Invariants:
//   - All input is validated before anything changes, and a dry run validates the same way.
//   - If code and settings are unchanged and the app runs, nothing is written.
//   - A setting changes only if the deployment specifies it, a new runtime has it, or the instance mode requires it.
//   - An existing app changes its variant only if the user specifies an image setting, updates the packages or
//     publishes a manifest.
//   - kiosc.yaml is never stored or logged, and no result contains a secret value.
package deploy

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/consensus"
	"kiosc/cluster/environment/summary"
	"kiosc/cluster/fault"
	"kiosc/cluster/limiter"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/bundles"
	"kiosc/manager/service/templates"
)

// Config holds the dependencies of a Service.
type Config struct {
	Node      *consensus.Node
	Apps      *apps.Service
	Templates *templates.Service
	Bundles   *bundles.Service
	Store     *bundlestore.Store
	// Without CannotBuild, the site builds no environments.
	CannotBuild NetworkCheck
}

// Service is safe for concurrent use.
type Service struct {
	cfg   Config
	store *state.Store
	cache noteCache

	summaries summaryCache
	diffs     *limiter.Limiter // by user ID
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, store: cfg.Node.Store(), diffs: limiter.New(maxDiffs, maxUserDiffs)}
}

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
	// Message optionally describes the revision.
	Message string
	// Settings override Config. They are container fields by their REST names, in the notation of JSON or of the form.
	Settings map[string]json.RawMessage
	// UpdatePackages installs the newest packages that the folder allows, instead of keeping their versions.
	UpdatePackages bool
	DryRun         bool
	// Published marks the deployment of a publishing client, whose manifest has chosen the runtime and the packages.
	// Title then renames the container. With Creates, Container is the ID of the actor's draft for a new one.
	Published, Creates bool
}

// LocalFolder describes code that has not been uploaded.
type LocalFolder struct {
	Index bundle.Index
	// Hits is the result of bundle.Search. Older CLIs send only Best and Each.
	Hits *bundle.Hits
	// Best is the result of bundle.Detect for all runtimes, and Each joins the results for the single ones.
	Best, Each []bundle.Match
	// IgnoreChecked is not set by older CLIs, for which a pattern in a legacy encoding matches nothing.
	IgnoreChecked bool
	// Summarizes means that the client derives Result.Dependencies and their warnings from Result.Environment.
	Summarizes bool
}

// Result is what a deployment has done, or what a dry run would do.
type Result struct {
	// Container is the ID. It is empty in the dry run of a new container.
	Container string
	Spec      spec.Spec
	// Runtime is the name. It is empty for settings without one.
	Runtime string
	// RuntimeSource and MainFileSource are empty if there is no runtime or main file.
	RuntimeSource, MainFileSource summary.Choice
	// Created means that the container is new, and Changed that it has a new revision.
	Created, Changed bool
	// Starts means that instances start or restart.
	Starts bool
	// Revision has the deployed code and settings. It is 0 in a dry run.
	Revision uint64
	// Number identifies the container's deployment whose outcome to await. It is 0 if there is nothing to do.
	Number uint64
	// Base is the ID of the bundle before the deployment, if any.
	Base        string
	Differences []Difference
	// Summary has all warnings. It has no dependencies for Input.Local, but Environment says how to derive them.
	summary.Summary
	Environment summary.Settings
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
		return Result{}, fault.Field("folder",
			"Only a dry run can describe a folder. Upload it, and specify its digest as \"bundle\".")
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
	r.RuntimeSource, r.MainFileSource = p.runtimeSource(&in), p.mainFileSource()
	c := p.before
	// A repeated request has already stored its message.
	if !r.Created && !r.Changed && !c.Deployment.Trying() && strings.TrimSpace(in.Message) != "" {
		r.Warnings = append(r.Warnings, apps.MessageDropped)
	}
	switch {
	case in.DryRun:
		return r, nil
	case !p.exists():
		c, err = s.cfg.Apps.CreateContainer(ctx, a, project, p.Input)
	case r.Changed || !p.works:
		if _, r.LogPosition, err = s.cfg.Apps.Logs(a, c.ID, apps.LogFilter{}, 0); err == nil {
			c, _, err = s.cfg.Apps.UpdateContainer(ctx, a, c.ID, p.Input, c.ModifiedAt)
		}
	case c.Deployment.Trying(): // a repeated request joins the first one
		r.LogPosition = c.Deployment.LogFrom
	default:
		r.Revision = c.Revision
		return r, nil
	}
	if err != nil {
		return Result{}, p.locate(err)
	}
	r.Container, r.Revision, r.Number, r.Starts = c.ID, c.Revision, c.Deployment.Number, c.Deployment.Trying()
	return r, nil
}

func (p *plan) result() Result {
	c := &p.before
	r := Result{
		Container:   c.ID,
		Spec:        p.Spec,
		Created:     !p.exists(),
		Changed:     len(p.Differences) > 0 || p.Input.Template != c.Template,
		Base:        c.Spec.Bundle,
		Differences: p.differences(),
		Summary:     p.summary,
		Environment: p.summarySettings(),
	}
	needsRestart := func(d apps.Difference) bool {
		return slices.ContainsFunc(spec.Fields, func(f spec.Field) bool { return f.Name == d.Field && !f.Live })
	}
	newMode := c.Spec.Mode() != p.Spec.Mode()
	r.Starts = !p.works || newMode || slices.ContainsFunc(p.Differences, needsRestart)
	if p.runtime != nil {
		r.Runtime = p.runtime.Name
	}
	r.Warnings = slices.Concat(p.warnings, p.summary.Warnings, shinyliveWarnings(p.Spec, p.code.index))
	if missing := p.lockFileWarning(); missing != "" {
		r.Warnings = append(r.Warnings, missing)
	}
	if newMode && c.Status.Active() {
		r.Warnings = append(r.Warnings, "The app stops during the update, because its instance mode or its use of "+
			"replicas changes.")
	}
	return r
}
