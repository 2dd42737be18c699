package templates

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/timeline"
)

// TemplateView is a template as an actor sees it.
type TemplateView struct {
	state.Template
	ProjectTitle string // empty for one of the site
	// BuiltIn marks a template that is part of Kiosc. Only those have a Summary.
	BuiltIn bool
	Summary msg.Text
	// CanEdit, CanDelete and CanDuplicate are what the actor may do with it where it is.
	CanEdit, CanDelete, CanDuplicate bool
}

// Name is how the template is called in lists of all: its project, title and image.
func (v *TemplateView) Name() string {
	image := v.Image()
	if image == "" {
		image = "<no_repository>"
	}
	name := v.Title + " (" + image + ")"
	if v.Project != "" {
		name = v.ProjectTitle + " / " + name
	}
	return name
}

// templateRights are the rights over templates of a project, and over those of the site.
type templateRights struct{ view, create, edit, delete, duplicate auth.Right }

var (
	projectTemplates = templateRights{auth.ViewTemplate, auth.CreateTemplate, auth.EditTemplate, auth.DeleteTemplate,
		auth.DuplicateTemplate}
	siteTemplates = templateRights{auth.ViewSiteTemplate, auth.CreateSiteTemplate, auth.EditSiteTemplate,
		auth.DeleteSiteTemplate, auth.DuplicateSiteTemplate}
)

func rightsOver(project string) templateRights {
	if project == "" {
		return siteTemplates
	}
	return projectTemplates
}

var errSiteTemplate = fault.New(fault.Forbidden, "Only administrators can create or change site templates.")

// mayTemplates checks a right over the templates of a project, or of the site for an empty id.
func mayTemplates(tx *state.Tx, a auth.Actor, project string, right auth.Right) error {
	switch {
	case project != "":
		return a.Check(tx, project, right)
	case a.CanSite(right):
		return nil
	case a.CanSite(auth.ViewSiteTemplate):
		return errSiteTemplate
	}
	return apps.ErrNoTemplate
}

// templateFor looks up a template that the actor may see, and checks a right over it.
func templateFor(tx *state.Tx, a auth.Actor, id string,
	right func(templateRights) auth.Right) (t state.Template, err error) {
	if t, err = apps.TemplateFor(tx, a, id); err != nil {
		return t, err
	}
	return t, mayTemplates(tx, a, t.Project, right(rightsOver(t.Project)))
}

func templateView(tx *state.Tx, a auth.Actor, t state.Template) (v TemplateView, err error) {
	rights := rightsOver(t.Project)
	can := func(right auth.Right) bool { return mayTemplates(tx, a, t.Project, right) == nil }
	v = TemplateView{
		Template:     t,
		CanEdit:      can(rights.edit),
		CanDelete:    can(rights.delete),
		CanDuplicate: can(rights.duplicate),
	}
	if t.Project != "" {
		project, _, err := tx.Project(t.Project)
		if err != nil {
			return v, err
		}
		v.ProjectTitle = project.Title
	}
	return v, nil
}

// Templates lists the templates of a project, or the site's for an empty id, by title. canCreate tells whether the
// actor may add one.
func (s *Service) Templates(a auth.Actor, project string) (views []TemplateView, canCreate bool, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := mayTemplates(tx, a, project, rightsOver(project).view); err != nil {
			return err
		}
		canCreate = mayTemplates(tx, a, project, rightsOver(project).create) == nil
		views, err = templatesIn(tx, a, project)
		return err
	})
	return views, canCreate, err
}

func templatesIn(tx *state.Tx, a auth.Actor, project string) (views []TemplateView, err error) {
	list, err := tx.TemplatesOf(project)
	if err != nil {
		return nil, err
	}
	for _, t := range list {
		v, err := templateView(tx, a, t)
		if err != nil {
			return nil, err
		}
		views = append(views, v)
	}
	return views, nil
}

// UsableTemplates lists all templates that the actor may see, the site's first, then by project.
func (s *Service) UsableTemplates(a auth.Actor) ([]TemplateView, error) {
	return s.usable(a, "", math.MaxInt)
}

// maxOffered is the number of projects above which a superuser is no longer offered the templates of all.
const maxOffered = 200

// OfferedTemplates is UsableTemplates for the forms of a project. On a large site, it offers a superuser only the
// templates of the site, of that project, and of those in which the superuser has a direct role, if they are few.
func (s *Service) OfferedTemplates(a auth.Actor, project string) ([]TemplateView, error) {
	return s.usable(a, project, maxOffered)
}

func (s *Service) usable(a auth.Actor, project string, limit int) (views []TemplateView, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		places, err := a.Projects(tx, auth.ViewTemplate)
		if err != nil {
			return err
		}
		if a.User.Superuser && len(places) > limit {
			roles, err := tx.DirectRoles(a.User.ID)
			if err != nil {
				return err
			}
			places = slices.DeleteFunc(places, func(p auth.Place) bool {
				return p.ID != project && (roles[p.ID] == "" || len(roles) > limit)
			})
		}
		slices.SortStableFunc(places, func(a, b auth.Place) int { return cmp.Compare(a.Title, b.Title) })
		if a.CanViewTemplates(tx, "") {
			if views, err = templatesIn(tx, a, ""); err != nil {
				return err
			}
		}
		for _, p := range places {
			more, err := templatesIn(tx, a, p.ID)
			if err != nil {
				return err
			}
			views = append(views, more...)
		}
		return nil
	})
	return views, err
}

// Template returns one template.
func (s *Service) Template(a auth.Actor, id string) (v TemplateView, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		t, err := templateFor(tx, a, id, func(r templateRights) auth.Right { return r.view })
		if err != nil {
			return err
		}
		if b, ok := apps.FindBuiltIn(id); ok {
			v = s.builtInView(a, b)
			return nil
		}
		v, err = templateView(tx, a, t)
		return err
	})
	return v, err
}

// MayCreateTemplate tells why the actor may not add a template to a project, or to the site for an empty id; nil where
// it may.
func (s *Service) MayCreateTemplate(a auth.Actor, project string) error {
	return s.store.View(func(tx *state.Tx) error { return mayTemplates(tx, a, project, rightsOver(project).create) })
}

// CreateTemplate adds a template to a project, or to the site for an empty id. Values that were copied from a stored
// original keep their meaning.
func (s *Service) CreateTemplate(ctx context.Context, a auth.Actor, project string, in spec.Spec,
	original ...spec.Spec) (t state.Template, err error) {
	if err := s.MayCreateTemplate(a, project); err != nil {
		return t, err
	}
	at := timeline.Now()
	t = state.Template{ID: uuid.NewString(), Project: project, CreatedAt: at, ModifiedAt: at}
	if t.Spec, err = s.cfg.Apps.TemplateSpec(in, original...); err != nil {
		return t, err
	}
	return timeline.Act[state.Template](ctx, s.cfg.Timeline, &state.TemplateCreated{Template: t},
		templateEvent(a, t, "create"))
}

// UpdateTemplate gives a template a new definition. seen is the ModifiedAt that it is based on; where it isn't the
// template's any more the error has code Conflict.
func (s *Service) UpdateTemplate(ctx context.Context, a auth.Actor, id string, in spec.Spec,
	seen time.Time) (t state.Template, err error) {
	if _, ok := apps.FindBuiltIn(id); ok {
		return t, errBuiltIn
	}
	if t, err = s.templateTo(a, id, func(r templateRights) auth.Right { return r.edit }); err != nil {
		return t, err
	}
	spec, err := s.cfg.Apps.TemplateSpec(in, t.Spec)
	if err != nil {
		return t, err
	}
	return timeline.Act[state.Template](ctx, s.cfg.Timeline,
		&state.TemplateUpdated{ID: id, Spec: spec, Seen: seen, Time: timeline.Now()}, templateEvent(a, t, "update"))
}

// DeleteTemplate deletes a template. What was made of it stays.
func (s *Service) DeleteTemplate(ctx context.Context, a auth.Actor, id string) (t state.Template, err error) {
	if _, ok := apps.FindBuiltIn(id); ok {
		return t, errBuiltIn
	}
	if t, err = s.templateTo(a, id, func(r templateRights) auth.Right { return r.delete }); err != nil {
		return t, err
	}
	return timeline.Act[state.Template](ctx, s.cfg.Timeline, &state.TemplateDeleted{ID: id},
		templateEvent(a, t, "delete"))
}

// DuplicateTemplate makes a second template of one in the same place, or a site template of a built-in one. It
// returns both.
func (s *Service) DuplicateTemplate(ctx context.Context, a auth.Actor,
	id string) (from, made state.Template, err error) {
	if from, err = s.templateTo(a, id, func(r templateRights) auth.Right { return r.duplicate }); err != nil {
		return from, made, err
	}
	if b, ok := apps.FindBuiltIn(id); ok {
		made, err = s.copyBuiltIn(ctx, a, b, "")
		return from, made, err
	}
	made, err = timeline.Act[state.Template](ctx, s.cfg.Timeline,
		&state.TemplateCopied{
			ID:      uuid.NewString(),
			From:    id,
			Project: from.Project,
			Word:    "Duplicate",
			Time:    timeline.Now(),
		},
		templateEvent(a, from, "duplicate"))
	return from, made, err
}

// CopyTemplate copies a template that the actor may see, one of the site or of any project, into a project. It returns
// both.
func (s *Service) CopyTemplate(ctx context.Context, a auth.Actor, id,
	project string) (from, made state.Template, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.DuplicateTemplate); err != nil {
			return err
		}
		from, err = templateFor(tx, a, id, func(r templateRights) auth.Right { return r.view })
		return err
	})
	if err != nil {
		return from, made, err
	}
	if b, ok := apps.FindBuiltIn(id); ok {
		made, err = s.copyBuiltIn(ctx, a, b, project)
		return from, made, err
	}
	e := templateEvent(a, from, "copy")
	e.Project = project
	made, err = timeline.Act[state.Template](ctx, s.cfg.Timeline,
		&state.TemplateCopied{ID: uuid.NewString(), From: id, Project: project, Word: "Copy", Time: timeline.Now()}, e)
	return from, made, err
}

func (s *Service) templateTo(a auth.Actor, id string,
	right func(templateRights) auth.Right) (t state.Template, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		t, err = templateFor(tx, a, id, right)
		return err
	})
	return t, err
}

// templateEvent tells of something done with a template, with the original's names.
func templateEvent(a auth.Actor, t state.Template, doing msg.Text) state.Event {
	of, model := "site", "ContainerTemplateSite"
	if t.Project != "" {
		of, model = "project", "ContainerTemplateProject"
	}
	return timeline.NewEvent(a, timeline.AppTemplates, t.Project, doing.String()+"_containertemplate_"+of,
		msg.New("%s template {template}", doing),
		state.EventObject{Label: "template", Name: t.Title, Model: model, ID: t.ID})
}
