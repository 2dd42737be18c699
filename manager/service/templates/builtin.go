package templates

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/timeline"
)

var errBuiltIn = fault.New(fault.Forbidden, "Built-in templates cannot be changed or deleted. Copy the template and "+
	"edit the copy.")

func (s *Service) builtInView(a auth.Actor, b apps.BuiltIn) TemplateView {
	b.InactivityDays = s.cfg.Apps.MaxInactivity()
	return TemplateView{
		Template:     b.Template,
		BuiltIn:      true,
		Summary:      b.Summary,
		CanDuplicate: a.CanSite(auth.DuplicateSiteTemplate),
	}
}

func (s *Service) builtInViews(a auth.Actor) (views []TemplateView) {
	for _, b := range apps.BuiltIns() {
		views = append(views, s.builtInView(a, b))
	}
	return views
}

// BuiltIns lists the built-in templates. No other list includes them.
func (s *Service) BuiltIns(a auth.Actor) ([]TemplateView, error) {
	if !a.CanSite(auth.ViewSiteTemplate) {
		return nil, apps.ErrNoTemplate
	}
	return s.builtInViews(a), nil
}

// BuiltInsFor lists the built-in templates for a new container. Their volumes have names that are new to the
// project, so that two apps do not share their files by accident.
func (s *Service) BuiltInsFor(a auth.Actor, project string) ([]TemplateView, error) {
	used, err := s.usedVolumes(a, project, auth.CreateContainer)
	if err != nil {
		return nil, err
	}
	views := s.builtInViews(a)
	for i := range views {
		nameVolumes(views[i].Volumes, used, nil)
	}
	return views, nil
}

// TemplateFor returns a template for a container of a project that has the given volumes so far. A built-in template
// keeps those at its paths, and names the others as in BuiltInsFor.
func (s *Service) TemplateFor(a auth.Actor, id, project string, volumes []spec.VolumeMount) (TemplateView, error) {
	v, err := s.Template(a, id)
	if err != nil || !v.BuiltIn {
		return v, err
	}
	used, err := s.usedVolumes(a, project, auth.ViewContainer)
	nameVolumes(v.Volumes, used, volumes)
	return v, err
}

func (s *Service) usedVolumes(a auth.Actor, project string, right auth.Right) (map[string]bool, error) {
	used := make(map[string]bool)
	err := s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, right); err != nil {
			return err
		}
		// A volume can outlive its container, for example after a move. Deleting the new app would delete its files.
		left, err := tx.Volumes().ProjectFate(project)
		if err != nil {
			return err
		}
		for _, name := range left.Kept {
			used[name] = true
		}
		containers, err := tx.ContainersOf(project)
		for _, c := range containers {
			for _, v := range c.Spec.Volumes {
				used[v.Name] = true
			}
		}
		return err
	})
	return used, err
}

// nameVolumes takes the name from kept if that has the same path, and otherwise numbers names that are used.
func nameVolumes(volumes []spec.VolumeMount, used map[string]bool, kept []spec.VolumeMount) {
	for i, v := range volumes {
		if at := slices.IndexFunc(kept, func(k spec.VolumeMount) bool { return k.Path == v.Path }); at >= 0 {
			volumes[i] = kept[at]
			continue
		}
		stem := strings.TrimSuffix(v.Name, "-"+spec.UserPlaceholder)
		for n := 2; used[volumes[i].Name]; n++ {
			volumes[i].Name = stem + "-" + strconv.Itoa(n) + v.Name[len(stem):]
		}
	}
}

// copyBuiltIn stores a copy in a project, or for the site. The caller has authorized it.
func (s *Service) copyBuiltIn(ctx context.Context, a auth.Actor, b apps.BuiltIn,
	project string) (made state.Template, err error) {
	var others []state.Template
	if err := s.store.View(func(tx *state.Tx) error {
		others, err = tx.TemplatesOf(project)
		return err
	}); err != nil {
		return made, err
	}
	at := timeline.Now()
	made = state.Template{
		ID:         uuid.NewString(),
		Project:    project,
		Spec:       s.builtInView(a, b).Spec,
		Source:     b.ID,
		CreatedAt:  at,
		ModifiedAt: at,
	}
	made.Title = b.Title + " (Copy)"
	for n := 2; slices.ContainsFunc(others, func(t state.Template) bool { return t.Title == made.Title }); n++ {
		made.Title = b.Title + " (Copy " + strconv.Itoa(n) + ")"
	}
	return timeline.Act[state.Template](ctx, s.cfg.Timeline, &state.TemplateCreated{Template: made},
		templateEvent(a, made, "create"))
}
