package apps

import (
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// AccessTarget is what a URL refers to, which need not exist.
type AccessTarget struct {
	// App is the ID of an app or a published version, or the name in a short URL. If it is empty, Project is an ID.
	App, Project string
}

// RequestAccess asks the owner and delegates of the target's project for a role. Its result does not depend on the
// target: a request for something that does not exist is committed too, and counts toward the same rate limit.
func (s *Service) RequestAccess(ctx context.Context, a auth.Actor, target AccessTarget, message string) error {
	if err := a.CheckOwn(auth.ManageAccount); err != nil {
		return err
	}
	c := &state.AccessRequested{User: a.User.ID, Message: strings.TrimSpace(message), At: timeline.Now()}
	var p state.Project
	err := s.store.View(func(tx *state.Tx) (err error) {
		if err := tx.CheckAccessRequest(c); err != nil {
			return err
		}
		project := target.Project
		if target.App != "" {
			project, c.Container, err = findAnyApp(tx, target.App)
		}
		if err == nil && uuid.Validate(project) == nil {
			p, _, err = tx.Project(project)
		}
		return err
	})
	if err != nil {
		return err
	}
	c.Project = p.ID
	e := timeline.NewEvent(a, timeline.AppProjects, p.ID, "access_request", "request access to {project}",
		state.EventObject{Label: "project", Name: p.Title, Model: "Project", ID: p.ID})
	if e.Classified = true; c.Message != "" {
		e.Extra = map[string]string{"message": c.Message}
	}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, c, e)
	return err
}

// findAnyApp resolves an ID or a short URL's name, regardless of access. It finds nothing if several projects have such
// an app, so that a request never reaches a project that has only copied the title.
func findAnyApp(tx *state.Tx, name string) (project, container string, err error) {
	if uuid.Validate(name) == nil {
		w, ok, err := tx.Workload(name)
		if err != nil || !ok {
			return "", "", err
		}
		return w.Project, w.Container.ID, nil
	}
	slug := Slug(name)
	var found []*state.ContainerSummary
	if id := slug[strings.LastIndexByte(slug, '-')+1:]; len(id) == ShortIDLength {
		found, err = tx.ContainersByIDPrefix(id)
	}
	if err == nil && len(found) == 0 && slug != "" {
		var all []*state.ContainerSummary
		all, err = tx.ContainerSummaries()
		matches := func(title string) bool { return Slug(title) == slug }
		for _, c := range all {
			if !c.IsVersion && (matches(c.Title) || slices.ContainsFunc(c.FormerTitles, matches)) {
				found = append(found, c)
			}
		}
	}
	if err != nil || len(found) == 0 ||
		slices.ContainsFunc(found, func(c *state.ContainerSummary) bool { return c.Project != found[0].Project }) {
		return "", "", err
	}
	return found[0].Project, found[0].ID, nil
}
