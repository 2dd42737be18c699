package deploy

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"kiosc/cluster/consensus"
	"kiosc/cluster/environment/summary"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/templates"
)

// plan is a validated deployment.
type plan struct {
	actor   auth.Actor
	project string
	// settings are in the order of increasing precedence.
	settings    []setting
	runtimeName string
	warnings    []msg.Text
	code        code
	// before has at most a title if the container is new. draft is then the ID of its draft, if it has one.
	before       state.Container
	draft, title string
	// works means that the container runs its current revision, or is trying it.
	works bool
	// former is the container's runtime before the deployment. Both can be nil.
	runtime, former *templates.Runtime
	runtimes        []templates.Runtime
	// detected is the main file, if detection has chosen the runtime.
	detected                  string
	updatePackages, published bool
	// obstacle says why the site cannot give the container the built variant. upgradable means that it could.
	obstacle   msg.Text
	upgradable bool
	apps.Preview
	summary summary.Summary
}

func (p *plan) exists() bool { return p.before.ID != "" }

// deciding returns the setting that decides a field.
func (p *plan) deciding(field string) (_ setting, ok bool) {
	for _, s := range slices.Backward(p.settings) {
		if s.Name == field {
			return s, true
		}
	}
	return setting{}, false
}

func (p *plan) given(field string) bool { _, ok := p.deciding(field); return ok }

func (s *Service) plan(ctx context.Context, a auth.Actor, project string, in Input) (*plan, error) {
	file, err := parseConfig([]byte(in.Config))
	if err != nil {
		return nil, err
	}
	p := &plan{
		actor:       a,
		project:     project,
		settings:    slices.Concat(file.settings, settingsOf(in.Settings)),
		runtimeName: cmp.Or(notation.Trim(in.Runtime), notation.Trim(file.runtime)),
		warnings:    file.warnings,

		updatePackages: in.UpdatePackages,
		published:      in.Published,
	}
	if in.Published {
		p.warnings = append(p.warnings, file.overridden(in)...)
	}
	if err := s.store.View(func(tx *state.Tx) error { return p.find(tx, in) }); err != nil {
		return nil, err
	}
	if d := &p.before.Deployment; p.exists() {
		view, err := s.cfg.Apps.Container(a, p.before.ID)
		if err != nil {
			return nil, err
		}
		responds := view.Status().State == state.Running && view.Rollout.Outcome == state.OutcomeSucceeded
		p.works = responds || d.Trying() && !d.Failing()
	}
	if in.Local != nil {
		if err := in.Local.Index.CheckFiltered(); err != nil {
			return nil, fault.Field("folder", msg.New("The files cannot be deployed: %s.", err))
		}
		p.code, p.warnings = in.Local.code(), append(p.warnings, in.Local.warnings()...)
	} else if p.code, err = s.storedCode(ctx, p, in.Bundle); fault.CodeOf(err) == fault.NotFound {
		return nil, fault.Field(fieldBundle, "This project has no such code. Deploy the folder again.")
	} else if err != nil {
		return nil, err
	}
	if p.runtimes, err = s.cfg.Templates.Runtimes(a, project); err != nil {
		return nil, err
	}
	if err := s.chooseRuntime(ctx, p); err != nil {
		if unknown, ok := errors.AsType[*RuntimeError](err); ok && in.Runtime == "" && unknown.Unknown != "" {
			return nil, configError(atLine(file.runtimeLine, unknown.Text()))
		}
		return nil, err
	}
	definition, err := s.define(ctx, p)
	if definition.Message = in.Message; err == nil {
		p.Preview, err = s.cfg.Apps.Preview(a, project, p.before.ID, definition)
	}
	if err != nil {
		return nil, p.locate(err)
	}
	if err := s.summarize(ctx, p, &in); err != nil {
		return p, err
	}
	return p, s.noteDefaultLimits(p)
}

// find looks up the container to update.
func (p *plan) find(tx *state.Tx, in Input) (err error) {
	if tx.FeatureLevel() < state.ReleaseA3110a68 {
		return consensus.ErrTooEarly
	}
	if project, ok, err := tx.Project(p.project); err != nil || !ok || project.Type != state.TypeProject {
		return cmp.Or[error](err, fault.New(fault.NotFound, "There is no such project."))
	}
	if in.Creates {
		p.draft = in.Container
	} else if in.Container == "" {
		err = p.findByTitle(tx, in)
	} else if p.before, err = apps.ContainerFor(tx, p.actor, in.Container, auth.EditContainer); err == nil &&
		p.before.Project != p.project {
		err = fault.Field("container", "The app is in another project.")
	}
	if p.title = p.before.Spec.Title; err == nil && in.Published {
		err = p.findPublished(tx, in)
	}
	switch c := &p.before; {
	case err != nil || !p.exists():
		return err
	case c.Status.Action == state.Delete && c.Status.Pending():
		return fault.New(fault.Conflict, "This app is being deleted.")
	case c.Spec.IsRuntime() || in.Container != "" && in.Runtime != "":
		return nil
	case in.Container != "":
		return fault.Field(fieldRuntime, "This app runs an image without deployed code. To replace the image, choose "+
			"a template.")
	default:
		return fault.Field(fieldTitle, msg.New("The app \"%s\" runs an image without deployed code, and was left "+
			"unchanged. Choose another title, or rename that app.", c.Spec.Title))
	}
}

func (p *plan) wantedTitle(in Input) (string, error) {
	var named spec.Spec
	if s, ok := p.deciding(fieldTitle); ok {
		if wrong := s.apply(&named); wrong != "" {
			return "", fault.Field(fieldTitle, wrong)
		}
	}
	title := cmp.Or(strings.TrimSpace(in.Title), strings.TrimSpace(named.Title), strings.TrimSpace(in.DefaultTitle))
	if title == "" {
		return "", fault.Field(fieldTitle, "This field may not be blank.")
	}
	return title, nil
}

func (p *plan) findByTitle(tx *state.Tx, in Input) error {
	title, err := p.wantedTitle(in)
	if err != nil {
		return err
	}
	all, err := tx.AppsOf(p.project)
	at := slices.IndexFunc(all, func(c state.Container) bool { return c.Spec.Title == title })
	if looks := notation.Appearance(title); at < 0 { // macOS stores the accents of a folder's name separately
		at = slices.IndexFunc(all, func(c state.Container) bool { return notation.Appearance(c.Spec.Title) == looks })
	}
	if p.before.Spec.Title = title; at >= 0 {
		p.before = all[at]
	}
	return err
}

// define layers the container's settings, a new runtime, kiosc.yaml and the caller's settings.
func (s *Service) define(ctx context.Context, p *plan) (apps.ContainerInput, error) {
	in := apps.ContainerInput{Spec: p.before.Spec, Template: p.before.Template, Deploy: true, Draft: p.draft}
	if !p.exists() {
		in.Spec = s.cfg.Apps.NewSpec()
	}
	if p.switches() {
		adopt(&in.Spec, p.formerSettings(s.cfg.Apps.NewSpec()), &p.runtime.Spec)
		in.Template = p.runtime.ID
	}
	variants := variantsOf(in.Template)
	if p.leavesBuilt(&in.Spec, variants) {
		variants.toImage(&in.Spec)
	}
	problems := fault.Fields{}
	for _, one := range p.settings {
		if wrong := one.apply(&in.Spec); wrong != "" {
			problems.Add(one.Name, wrong)
		}
	}
	if err := problems.Err(); err != nil {
		return in, err
	}
	in.Title = p.title // the setting only selects the container
	in.Bundle = p.code.index.Blob().Digest
	p.fitInstances(&in.Spec)
	if err := s.chooseMainFile(ctx, p, &in.Spec); err != nil {
		return in, err
	}
	if err := s.chooseVariant(p, &in.Spec, variants); err != nil {
		return in, err
	}
	return in, s.markUpdate(p, &in.Spec)
}

// fitInstances adapts the instance settings that the user has not specified. A shared app gets a replica, and with it
// rolling updates, unless it has volumes or a user has removed the replica.
func (p *plan) fitInstances(s *spec.Spec) {
	mode := spec.Mode(strings.ToLower(notation.Clean(string(s.Instances))))
	shared := mode == "" || mode == spec.Shared
	switch was := &p.before; {
	case p.given("replicas"):
	case !shared, len(s.Volumes) > 0 && s.Replicas == 1:
		s.Replicas = 0
	case s.Replicas == 0 && len(s.Volumes) == 0 &&
		(was.Spec.Bundle == "" || was.Spec.OnDemand() || len(was.Spec.Volumes) > 0):
		s.Replicas = 1
	}
	if mode != spec.Seats && !p.given("seats") {
		s.Seats = 0
	}
	if shared && !p.given("min_instances") {
		s.MinInstances = 0
	}
}

// locate gives the errors of values from kiosc.yaml their line numbers.
func (p *plan) locate(err error) error {
	invalid, ok := errors.AsType[*fault.Error](err)
	if !ok || len(invalid.Fields) == 0 {
		return err
	}
	fields := maps.Clone(invalid.Fields)
	for _, s := range p.settings {
		if last, _ := p.deciding(s.Name); last.line == 0 {
			continue
		}
		for _, wrong := range fields[s.Name] {
			fields.Add(FieldConfig, atLine(s.line, named(s.Name, wrong)))
		}
		delete(fields, s.Name)
	}
	return &fault.Error{Code: invalid.Code, Message: invalid.Message, Fields: fields}
}
