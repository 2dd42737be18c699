package projects

import (
	"cmp"
	"slices"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Entry is a project or category in a list. Unlike a View, it is cheap enough to build for the whole site.
type Entry struct {
	ID, Title, FullTitle string
	Category             bool
	// Parent is nil at the top. Children has the visible ones, by title.
	Parent   *Entry
	Children []*Entry

	place auth.Place
	actor *auth.Actor
	cfg   *Config
}

// Can reports whether the actor has a permission in the project.
func (e *Entry) Can(right auth.Right) bool {
	return e.cfg.allows(right) && e.actor.Can(*e.place.Project, e.place.Role, right)
}

// Description is empty unless the actor may view the project.
func (e *Entry) Description() string {
	if !e.Can(auth.ViewProject) {
		return ""
	}
	return e.place.Description
}

// In reports whether the entry is the project with this ID, or lies below it.
func (e *Entry) In(id string) bool { return e != nil && (e.ID == id || e.Parent.In(id)) }

// Entries lists the projects and categories that the actor may see, and the categories above them, by full title.
func (s *Service) Entries(a auth.Actor) (entries []*Entry, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		entries, err = s.entries(tx, a)
		return err
	})
	return entries, err
}

// List returns the views of all Entries.
func (s *Service) List(a auth.Actor) ([]View, error) {
	return s.Page(a, func(all []*Entry) []*Entry { return all })
}

// Page returns the views of the Entries that pick selects, in its order.
func (s *Service) Page(a auth.Actor, pick func([]*Entry) []*Entry) (views []View, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		entries, err := s.entries(tx, a)
		if err != nil {
			return err
		}
		for _, e := range pick(entries) {
			p, _, err := tx.Project(e.ID)
			if err != nil {
				return err
			}
			view, err := s.countedView(tx, a, p)
			if err != nil {
				return err
			}
			s.narrow(&view)
			views = append(views, view)
		}
		return nil
	})
	return views, err
}

func (s *Service) entries(tx *state.Tx, a auth.Actor) ([]*Entry, error) {
	places, err := withAncestors(tx, a)
	if err != nil {
		return nil, err
	}
	entries, byID := make([]*Entry, len(places)), make(map[string]*Entry, len(places))
	for i, p := range places {
		e := &Entry{ID: p.ID, Title: p.Title, Category: p.Type == state.TypeCategory, place: p, actor: &a, cfg: &s.cfg}
		entries[i], byID[p.ID] = e, e
	}
	for _, e := range entries {
		e.Parent = byID[e.place.Parent]
	}
	for _, e := range entries {
		e.FullTitle = e.Title
		for above := e.Parent; above != nil; above = above.Parent {
			e.FullTitle = above.Title + state.TitleSeparator + e.FullTitle
		}
	}
	slices.SortFunc(entries, func(a, b *Entry) int {
		if order := cmp.Compare(a.FullTitle, b.FullTitle); order != 0 {
			return order
		}
		return cmp.Compare(a.ID, b.ID)
	})
	for _, e := range entries {
		if e.Parent != nil {
			e.Parent.Children = append(e.Parent.Children, e)
		}
	}
	return entries, nil
}

// withAncestors returns the projects and categories that the actor may find, and the categories that lead to them.
func withAncestors(tx *state.Tx, a auth.Actor) ([]auth.Place, error) {
	places, err := a.Projects(tx, auth.FindProject)
	listed := map[string]bool{"": true}
	for _, p := range places {
		if p.Type == state.TypeCategory {
			listed[p.ID] = true
		}
	}
	for i := 0; i < len(places); i++ { // also visits those that it appends
		if parent := places[i].Parent; !listed[parent] {
			category, ok, err := tx.Project(parent)
			if err != nil {
				return nil, err
			}
			if listed[parent] = true; ok {
				places = append(places, auth.Place{Project: &category})
			}
		}
	}
	return places, err
}

// leadsTo reports whether a category contains something that the actor may see.
func leadsTo(tx *state.Tx, a auth.Actor, p state.Project) bool {
	if p.Type != state.TypeCategory {
		return false
	}
	places, err := withAncestors(tx, a)
	return err == nil && slices.ContainsFunc(places, func(one auth.Place) bool { return one.ID == p.ID })
}
