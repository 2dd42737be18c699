package publishing

import (
	"cmp"
	"context"
	"fmt"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/cluster/store"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// content is the sealed part of a draft. Its field names are stored keys.
type content struct {
	// Base is the app's revision when Title or Variables were set.
	Base  uint64 `cbor:",omitempty"`
	Title string `cbor:",omitempty"`
	// Variables has nil for one to remove.
	Variables map[string]*string `cbor:",omitempty"`
	Upload    *upload            `cbor:",omitempty"`
	// Report is about the user's last deployment.
	Report *report `cbor:",omitempty"`
}

// draft is a user's next deployment of an app.
type draft struct {
	record state.DeploymentDraft
	content
	// container is nil before the first deployment.
	container *state.Container
}

func (d *draft) app() App {
	if d.container != nil {
		return appOf(d.container)
	}
	r := &d.record
	return App{ID: r.App, Name: r.Name, Title: cmp.Or(d.Title, r.Name), CreatedAt: r.At}
}

// rebase drops a title and variables that would undo later changes of the app, and reports whether there were any.
// They remain if a client gives up before it deploys.
func (d *draft) rebase() (dropped bool) {
	if d.container == nil || d.Base == d.container.Revision {
		return false
	}
	dropped = d.Title != "" || len(d.Variables) > 0
	d.Base, d.Title, d.Variables = d.container.Revision, "", nil
	return dropped
}

var errNoApp = fault.New(fault.NotFound, "This project has no such app. It may have been deleted or moved.")

// open authorizes the actor, and reads the draft as the previous request has left it on any manager.
func (s *Service) open(ctx context.Context, a auth.Actor, project, id string, right auth.Right) (*draft, error) {
	if err := a.CheckIn(s.store, project, right); err != nil {
		return nil, err
	}
	if err := s.cfg.Node.Sync(ctx); err != nil {
		return nil, err
	}
	return s.read(a, project, id, right)
}

// read returns an empty draft for a container that has none.
func (s *Service) read(a auth.Actor, project, id string, right auth.Right) (*draft, error) {
	d := new(draft)
	err := s.store.View(func(tx *state.Tx) (err error) {
		if err := a.Check(tx, project, right); err != nil || id == "" {
			return cmp.Or[error](err, errNoApp)
		}
		if d.record, _, err = tx.DeploymentDraft(project, id, a.User.ID); err != nil {
			return err
		}
		c, ok, err := tx.Container(id)
		if ok && c.Project == project {
			d.container = &c
		}
		return err
	})
	if r := &d.record; r.Version == 0 || r.Expired(timeline.Now()) {
		*r = state.DeploymentDraft{Project: project, App: id, User: a.User.ID, Version: r.Version}
	}
	switch {
	case err != nil:
		return nil, err
	case d.container == nil && d.record.Name == "":
		return nil, errNoApp
	case d.container != nil && !publishable(d.container):
		return nil, errNoCode(d.container)
	case d.record.Sealed == nil:
		return d, nil
	}
	plain, err := s.cfg.Sealer.Open(d.record.Sealed, d.record.Context())
	if err == nil {
		err = store.Unmarshal(plain, &d.content)
	}
	if err != nil {
		return nil, fmt.Errorf("opening the draft of a deployment: %w", err)
	}
	return d, nil
}

func (s *Service) save(ctx context.Context, d *draft) error {
	plain, err := store.Marshal(d.content)
	if err == nil {
		d.record.Sealed, err = s.cfg.Sealer.Seal(plain, d.record.Context())
	}
	if err != nil {
		return fmt.Errorf("sealing the draft of a deployment: %w", err)
	}
	d.record.At = timeline.Now()
	_, err = s.cfg.Node.Propose(ctx, &state.DeploymentDraftSaved{Draft: d.record})
	return err
}
