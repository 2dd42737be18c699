package apps

import (
	"cmp"
	"slices"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Entry is a container in a list. Unlike a ContainerView, it is cheap enough to build for the whole site.
type Entry struct {
	// ContainerSummary is shared and must not be changed. Its reasons are not masked, so only views may show them.
	*state.ContainerSummary
	ProjectTitle, NodeName string
	AppStatus              appstatus.Status
	// UpdateFailed means that the app still serves although its last action has failed, and was not rolled back. It is
	// set only in the selection WithAwakeVersions, because it needs a pool's whole record.
	UpdateFailed bool
	// Favourite is set only in the selection FavouritesFirst.
	Favourite bool
}

// Entry returns the view's entry.
func (v *ContainerView) Entry() *Entry {
	return &Entry{ContainerSummary: new(v.Summary()), ProjectTitle: v.ProjectTitle, NodeName: v.NodeName,
		AppStatus: v.AppStatus}
}

// Selection says which published versions a list includes, and whether its order is personal.
type Selection int

// The selections.
const (
	WithoutVersions Selection = iota
	WithAwakeVersions
	WithVersions
	// FavouritesFirst is WithoutVersions in the order of Openable. The others list the newest first.
	FavouritesFirst
)

func (s Selection) includes(c *state.ContainerSummary) bool {
	return !c.IsVersion || s == WithVersions || s == WithAwakeVersions && !c.Asleep
}

// Pick selects and orders the entries that get a view. It may reorder its argument, and must not call a service.
type Pick func([]*Entry) []*Entry

func pickAll(all []*Entry) []*Entry { return all }

// AllContainers lists the containers of all projects that the actor may see, newest first, without versions.
func (s *Service) AllContainers(a auth.Actor) ([]ContainerView, error) {
	return s.Page(a, WithoutVersions, pickAll)
}

// AllAwake is AllContainers with the published versions that are not asleep.
func (s *Service) AllAwake(a auth.Actor) ([]ContainerView, error) {
	return s.Page(a, WithAwakeVersions, pickAll)
}

// Entries lists the containers of all projects that the actor may see, newest first.
func (s *Service) Entries(a auth.Actor, which Selection) (entries []*Entry, err error) {
	_, err = s.Page(a, which, func(all []*Entry) []*Entry {
		entries = all
		return nil
	})
	return entries, err
}

// Page returns the views of the Entries that pick selects.
func (s *Service) Page(a auth.Actor, which Selection, pick Pick) (views []ContainerView, err error) {
	err = s.inProjects(a, auth.ViewContainer, func(tx *state.Tx, places []auth.Place) error {
		views, err = s.page(tx, a, places, which, pick)
		return err
	})
	return views, err
}

// PageIn is Page for one project.
func (s *Service) PageIn(a auth.Actor, project string, which Selection, pick Pick) (views []ContainerView, err error) {
	err = s.inProject(a, project, auth.ViewContainer, func(tx *state.Tx, places []auth.Place) error {
		views, err = s.page(tx, a, places, which, pick)
		return err
	})
	return views, err
}

func mayList(a auth.Actor) bool {
	return a.Within(a.Project, auth.ListContainers) && auth.Can(a.User, "", auth.ListContainers)
}

// inProjects calls f with the projects in which the actor has a permission for containers.
func (s *Service) inProjects(a auth.Actor, right auth.Right, f func(*state.Tx, []auth.Place) error) error {
	if !mayList(a) {
		return auth.ErrScope
	}
	return s.store.View(func(tx *state.Tx) error {
		places, err := a.Projects(tx, right)
		if err != nil {
			return err
		}
		return f(tx, slices.DeleteFunc(places, func(p auth.Place) bool { return p.Type != state.TypeProject }))
	})
}

// inProject is inProjects for one project, in which the actor must have the permission.
func (s *Service) inProject(a auth.Actor, id string, right auth.Right, f func(*state.Tx, []auth.Place) error) error {
	return s.store.View(func(tx *state.Tx) error {
		p, _, err := tx.Project(id)
		if err := cmp.Or(err, a.Check(tx, id, right)); err != nil {
			return err
		}
		return f(tx, []auth.Place{{Project: &p}})
	})
}

func (s *Service) page(tx *state.Tx, a auth.Actor, places []auth.Place, which Selection,
	pick Pick) ([]ContainerView, error) {
	entries, err := s.entries(tx, a, auth.ByID(places), which)
	if err != nil {
		return nil, err
	}
	var views []ContainerView
	standings := make(map[string]standing)
	for _, e := range pick(entries) {
		in, ok := standings[e.Project]
		if !ok {
			if in, err = standingOf(tx, a, e.Project); err != nil {
				return nil, err
			}
			standings[e.Project] = in
		}
		w, _, err := tx.Workload(e.ID)
		if err != nil {
			return nil, err
		}
		view, err := s.view(tx, in, w)
		if err != nil {
			return nil, err
		}
		views = append(views, view)
	}
	return views, nil
}

func (s *Service) entries(tx *state.Tx, a auth.Actor, in map[string]auth.Place, which Selection) ([]*Entry, error) {
	all, err := a.Containers(tx, in)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(c *state.ContainerSummary) bool { return !which.includes(c) })
	entries, err := orderedEntries(tx, a, in, all, which)
	if err != nil {
		return nil, err
	}
	statuses, nodeNames := s.StatusReader(tx), map[string]string{"": ""}
	for _, e := range entries {
		name, known := nodeNames[e.Node]
		if !known {
			node, _, err := tx.Node(e.Node)
			if err != nil {
				return nil, err
			}
			name, nodeNames[e.Node] = node.Name, node.Name
		}
		e.ProjectTitle, e.NodeName = in[e.Project].Title, name
		if e.AppStatus, err = statuses.Of(e.ContainerSummary); err != nil {
			return nil, err
		}
		if which == WithAwakeVersions {
			if e.UpdateFailed, err = updateFailed(tx, e); err != nil {
				return nil, err
			}
		}
	}
	return entries, nil
}

// orderedEntries returns incomplete entries in the order of the selection.
func orderedEntries(tx *state.Tx, a auth.Actor, in map[string]auth.Place, all []*state.ContainerSummary,
	which Selection) ([]*Entry, error) {
	entries := make([]*Entry, 0, len(all))
	if which == FavouritesFirst {
		list, err := openable(tx, a, in, all)
		for _, app := range list {
			entries = append(entries, &Entry{ContainerSummary: app.ContainerSummary, Favourite: app.Favourite})
		}
		return entries, err
	}
	slices.SortFunc(all, func(a, b *state.ContainerSummary) int {
		if order := b.CreatedAt.Compare(a.CreatedAt); order != 0 {
			return order
		}
		return compareTies(a, b)
	})
	for _, c := range all {
		entries = append(entries, &Entry{ContainerSummary: c})
	}
	return entries, nil
}

// compareTies orders containers with the same creation time like the index of titles.
func compareTies(a, b *state.ContainerSummary) int {
	name := func(c *state.ContainerSummary) string {
		if c.IsVersion {
			return ""
		}
		return c.Title
	}
	return cmp.Or(cmp.Compare(a.Project, b.Project), cmp.Compare(name(a), name(b)), cmp.Compare(a.ID, b.ID))
}

func updateFailed(tx *state.Tx, e *Entry) (bool, error) {
	if e.State != state.Running || e.AppStatus == appstatus.Failed {
		return false, nil
	}
	r := e.Rollout
	if e.IsPool {
		w, _, err := tx.Workload(e.ID)
		if err != nil {
			return false, err
		}
		pool, err := tx.PoolOf(e.ID)
		if err != nil {
			return false, err
		}
		r = state.RolloutOf(&w, pool)
	}
	return r.Outcome == state.OutcomeFailed && !r.Deployment, nil
}
