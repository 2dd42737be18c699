package apps

import (
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Subject is what a page shows. The zero value stands for all projects that its user may see.
type Subject struct {
	// Project or Container narrows it to one project or category, or to one container or instance.
	Project, Container string
	// Log adds the container's log, and Blocked the blocked destinations of the project.
	Log, Blocked bool
	// Operations adds the operations on any object.
	Operations bool
}

// PageWatch signals the changes that may affect one page. A signal carries no data, so it needs no authorization: the
// page is authorized each time that it reads. It is for use by one goroutine.
type PageWatch struct {
	*state.Watcher
	// SiteWide means that a change in any project wakes the page.
	SiteWide bool

	store   *state.Store
	subject Subject
}

// WatchPage returns a watch that is idle until Follow is called. The caller must call Stop.
func (s *Service) WatchPage(subject Subject) *PageWatch {
	return &PageWatch{Watcher: s.store.NewWatcher(), store: s.store, subject: subject}
}

// followAttempts bounds how often Follow starts over while the actor's roles keep changing.
const followAttempts = 3

// Follow adapts the watch to the actor's current roles. Call it each time before reading the page's content.
func (w *PageWatch) Follow(a auth.Actor) error {
	// New topics may be outdated before they are watched, so they count only once a second reading confirms them.
	for range followAttempts {
		var topics []string
		err := w.store.View(func(tx *state.Tx) (err error) {
			topics, err = w.topics(tx, a)
			return err
		})
		if err != nil || !w.Set(topics...) {
			return err
		}
	}
	w.Wake()
	return nil
}

func (w *PageWatch) topics(tx *state.Tx, a auth.Actor) ([]string, error) {
	topics := []string{state.TopicSite, state.TopicReachability, state.TopicUser(a.User.ID),
		state.TopicAccount(a.User.ID)}
	if w.subject.Operations {
		topics = append(topics, state.TopicOperations, state.TopicRotation)
	}
	w.SiteWide = false
	project := w.subject.Project
	if id := w.subject.Container; id != "" {
		c, _, err := tx.Workload(id)
		topics = append(topics, state.TopicContainer(id), state.TopicProject(c.Project))
		if w.subject.Log {
			topics = append(topics, state.TopicLog(id))
		}
		if w.subject.Blocked {
			topics = append(topics, state.TopicBlocked(c.Project))
		}
		return topics, err
	}
	if w.subject.Blocked {
		topics = append(topics, state.TopicBlocked(project))
	}
	p, _, err := tx.Project(project)
	switch {
	case err != nil:
		return nil, err
	case project != "" && p.Type != state.TypeCategory:
		return append(topics, state.TopicContents(project)), nil
	case a.User.Superuser:
		w.SiteWide = true
		return append(topics, state.TopicContents(project), state.TopicNodes), nil
	}
	topics = append(topics, state.TopicContents(state.PublicProjects), state.TopicTree(state.PublicProjects))
	if project != "" {
		topics = append(topics, state.TopicProject(project))
	}
	roles, err := tx.DirectRoles(a.User.ID)
	for id, role := range roles {
		if auth.Can(a.User, role, auth.ViewContainer) {
			topics = append(topics, state.TopicContents(id))
		} else {
			topics = append(topics, state.TopicTree(id))
		}
	}
	return topics, err
}
