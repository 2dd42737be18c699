package deploy

import (
	"context"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// PackageList is what a revision has installed. Its text comes from a container that has run users' code.
type PackageList struct {
	Revision uint64
	// Recorded is false if the revision has installed nothing yet, or if its result has no list.
	Recorded bool
	environment.Frozen
	Warnings []msg.Text
}

// installed locates a revision's package list.
type installed struct {
	revision uint64
	bundle   state.Bundle
	// inherited means that the previous revision has the same packages.
	inherited bool
}

func (s *Service) installed(a auth.Actor, id string, number uint64) (in installed, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err := apps.ContainerFor(tx, a, id, auth.ViewLogs)
		if err != nil {
			return err
		}
		all, err := tx.RevisionsOf(&c)
		at := slices.IndexFunc(all, func(r state.Revision) bool { return number == 0 || r.Number == number })
		if err != nil {
			return err
		} else if at < 0 {
			return state.ErrNoRevision
		}
		in.revision = all[at].Number
		if id := all[at].Dependencies; id != "" {
			in.inherited = at+1 < len(all) && all[at+1].Dependencies == id
			in.bundle, _, err = tx.Bundle(c.Project, id)
		}
		return err
	})
	return in, err
}

func (in *installed) warnings(notes []environment.Note) (texts []msg.Text) {
	for _, note := range notes {
		if text := note.Text(); text != "" && (!in.inherited || note.Kind != environment.ChangedVersions) {
			texts = append(texts, text)
		}
	}
	return texts
}

// Packages returns the list of a revision, or of the current one if the number is 0. The container can be a version.
func (s *Service) Packages(ctx context.Context, a auth.Actor, container string, revision uint64) (PackageList, error) {
	in, err := s.installed(a, container, revision)
	list := PackageList{Revision: in.revision}
	if err == nil {
		list.Frozen, list.Recorded, err = s.cfg.Store.Frozen(ctx, &in.bundle)
	}
	list.Warnings = in.warnings(list.Notes)
	return list, err
}

// noteCache holds the notes of package lists by digest, because a page asks for them with each live update.
type noteCache struct {
	mu    sync.Mutex
	notes map[string][]environment.Note
}

const (
	maxCachedLists = 256
	// noteTimeout keeps a content store outage from blocking a page.
	noteTimeout = time.Second
)

// BuildWarnings returns the warnings of the current revision's package list, or none if they are unavailable.
func (s *Service) BuildWarnings(a auth.Actor, container string) []msg.Text {
	in, err := s.installed(a, container, 0)
	digest := in.bundle.Environment.Packages.Digest
	if err != nil || digest == "" {
		return nil
	}
	s.cache.mu.Lock()
	notes, ok := s.cache.notes[digest]
	s.cache.mu.Unlock()
	if ok {
		return in.warnings(notes)
	}
	ctx, cancel := context.WithTimeout(context.Background(), noteTimeout)
	defer cancel()
	list, _, err := s.cfg.Store.Frozen(ctx, &in.bundle)
	if err != nil {
		return nil // the list's own page reports it
	}
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	if s.cache.notes == nil || len(s.cache.notes) == maxCachedLists {
		s.cache.notes = make(map[string][]environment.Note)
	}
	s.cache.notes[digest] = list.Notes
	return in.warnings(list.Notes)
}

// markUpdate asks the installer for the newest packages, if the user wants them.
func (s *Service) markUpdate(p *plan, to *spec.Spec) error {
	switch {
	case !p.updatePackages:
		return nil
	case !to.Installs():
		p.warnings = append(p.warnings, "This app installs no packages, so none are updated.")
		return nil
	}
	return s.store.View(func(tx *state.Tx) error {
		if tx.FeatureLevel() < state.Level7 {
			return consensus.ErrTooEarly
		}
		if d := &p.before.Deployment; d.Trying() && !d.Failing() && to.Bundle == p.before.Spec.Bundle {
			// A repeated request joins the update that the first one has begun.
			earlier, _, err := tx.Revision(p.before.ID, d.Revision-1)
			if err != nil || to.PackagesUpdated != "" && to.PackagesUpdated != earlier.PackagesUpdated {
				return err
			}
		}
		to.PackagesUpdated = time.Now().UTC().Format(time.RFC3339Nano)
		return nil
	})
}
