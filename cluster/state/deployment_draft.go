package state

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/fault"
)

var bucketDrafts = bucket("deployment_drafts") // project id, app id, user id → DeploymentDraft

// Limits of drafts.
const (
	// DraftLife is how long a draft is valid after its last change.
	DraftLife = 24 * time.Hour
	// maxDrafts is per project. A further one replaces the oldest.
	maxDrafts = 100
	// MaxDraftSize limits DeploymentDraft.Sealed, in bytes.
	MaxDraftSize = 1 << 20
)

// DeploymentDraft collects the parts of a deployment that a publishing client sends in separate requests. Each user
// has their own, so nobody deploys another's variables.
type DeploymentDraft struct {
	Project, App, User string
	// Name is set while the app is yet to be created, with the ID App.
	Name string `cbor:",omitempty"`
	// Sealed is the content, which includes secrets.
	Sealed []byte
	// Version counts the changes from 1.
	Version uint64
	At      time.Time
}

func (d *DeploymentDraft) key() []byte { return key(d.Project, d.App, d.User) }

// Context is the place of Sealed.
func (d *DeploymentDraft) Context() string {
	return draftPlace + d.App + "\x00" + d.Project + "\x00" + d.User
}

// Expired reports whether the draft must be ignored.
func (d *DeploymentDraft) Expired(now time.Time) bool { return now.Sub(d.At) > DraftLife }

// DeploymentDraft returns a user's draft for an app. It may have expired.
func (tx *Tx) DeploymentDraft(project, app, user string) (DeploymentDraft, bool, error) {
	return get[DeploymentDraft](tx, bucketDrafts, key(project, app, user))
}

// DeploymentDraftSaved stores a draft, if its Version is that of the stored one, or 0 if there is none.
type DeploymentDraftSaved struct {
	Draft DeploymentDraft
}

// ErrDraftChanged rejects a change that is based on an outdated draft.
var ErrDraftChanged = fault.New(fault.Conflict, "You are publishing this app twice at the same time. Publish it again.")

func (c *DeploymentDraftSaved) apply(tx *Tx) (any, error) {
	d := c.Draft
	if p, ok, err := tx.Project(d.Project); err != nil || !ok || p.Type != TypeProject || p.Deleting {
		return nil, orNotFound(err, "There is no such project.")
	}
	if len(d.Sealed) > MaxDraftSize {
		return nil, fault.New(fault.Invalid, "The variables and settings are too large.")
	}
	if err := tx.checkSealed(d.Sealed); err != nil {
		return nil, err
	}
	if old, _, err := tx.DeploymentDraft(d.Project, d.App, d.User); err != nil || old.Version != d.Version {
		return nil, orElse(err, ErrDraftChanged)
	}
	d.Version++
	if err := tx.delete(bucketDrafts, d.key()); err != nil {
		return nil, err
	}
	return nil, errors.Join(tx.pruneDrafts(d.Project, d.At, maxDrafts-1), tx.put(bucketDrafts, d.key(), d))
}

// ProjectsWithDrafts returns their IDs in order.
func (tx *Tx) ProjectsWithDrafts() (projects []string) {
	for k := range tx.all(bucketDrafts, nil) {
		project, _, _ := strings.Cut(string(k), "\x00")
		projects = append(projects, project)
	}
	return slices.Compact(projects)
}

func (tx *Tx) pruneDrafts(project string, now time.Time, keep int) error {
	keys, err := tx.surplusDrafts(project, now, keep)
	for _, k := range keys {
		err = errors.Join(err, tx.delete(bucketDrafts, k))
	}
	return err
}

// surplusDrafts returns the keys of the drafts that have expired, or are not among the newest keep.
func (tx *Tx) surplusDrafts(project string, now time.Time, keep int) (keys [][]byte, err error) {
	type head struct {
		key []byte
		at  time.Time
	}
	var all []head
	err = each(tx, bucketDrafts, key(project, ""), func(k []byte, d struct{ At time.Time }) bool {
		all = append(all, head{slices.Clone(k), d.At})
		return true
	})
	slices.SortStableFunc(all, func(a, b head) int { return b.at.Compare(a.at) })
	for i, d := range all {
		if i >= keep || now.Sub(d.at) > DraftLife {
			keys = append(keys, d.key)
		}
	}
	return keys, err
}

// leaveDrafts prepares a container's move. It gives up a name for clients that the other project already has.
func (c *Container) leaveDrafts(tx *Tx, to string) error {
	neighbors, err := tx.ContainersOf(to)
	sameName := func(n Container) bool { return cmp.Or(n.PublishName, n.Spec.Title) == c.PublishName }
	if slices.ContainsFunc(neighbors, sameName) {
		c.PublishName = ""
	}
	return errors.Join(err, tx.clear(bucketDrafts, key(c.Project, c.ID, "")))
}

// claimDraft gives a new container the name of its draft. That works once, so no ID is ever used twice.
func (c *Container) claimDraft(tx *Tx, user string) error {
	d, _, err := tx.DeploymentDraft(c.Project, c.ID, user)
	if err != nil || d.Name == "" || tx.raw(bucketContainers, []byte(c.ID)) != nil {
		return orElse(err, ErrDraftChanged)
	}
	c.PublishName, d.Name = d.Name, ""
	return tx.put(bucketDrafts, d.key(), d)
}
