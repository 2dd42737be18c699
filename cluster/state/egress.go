package state

import (
	"slices"

	"kiosc/cluster/egress"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/store"
)

var (
	bucketEgress    = bucket("egress") // project id → ProjectEgress
	metaSiteNetwork = []byte("network")
)

// SiteNetwork holds the site's network rules. They are in the state rather than in each manager's settings, so that a
// leader change cannot loosen them.
type SiteNetwork struct {
	// Egress applies to all projects without a policy of their own.
	Egress egress.Policy `cbor:",omitzero"`
	// ProtectHosts blocks apps from all Docker hosts, not only from their own.
	ProtectHosts bool `cbor:",omitempty"`
}

// ProjectEgress is a project's own egress settings.
type ProjectEgress struct {
	// Policy is nil if the project follows the site's default.
	Policy *egress.Policy `cbor:",omitempty"`
	// Locked reserves changes for superusers.
	Locked bool `cbor:",omitempty"`
}

// Equal reports whether two settings are the same.
func (e ProjectEgress) Equal(other ProjectEgress) bool {
	if e.Policy == nil || other.Policy == nil {
		return e == other
	}
	return e.Locked == other.Locked && e.Policy.Equal(*other.Policy)
}

// SiteNetwork returns the site's network rules.
func (tx *Tx) SiteNetwork() (SiteNetwork, error) {
	n, _, err := get[SiteNetwork](tx, store.Meta, metaSiteNetwork)
	return n, err
}

// ProjectEgress returns a project's own settings.
func (tx *Tx) ProjectEgress(project string) (ProjectEgress, error) {
	e, _, err := get[ProjectEgress](tx, bucketEgress, []byte(project))
	return e, err
}

// EgressOf returns the policy that applies to a project.
func (tx *Tx) EgressOf(project string) (egress.Policy, error) {
	own, err := tx.ProjectEgress(project)
	if err != nil {
		return egress.Policy{Restricted: true}, err
	}
	if own.Policy != nil {
		return *own.Policy, nil
	}
	site, err := tx.SiteNetwork()
	if err != nil {
		return egress.Policy{Restricted: true}, err
	}
	return site.Egress, nil
}

// SiteNetworkChanged changes the fields that are not nil. Applied, it returns whether anything changed.
type SiteNetworkChanged struct {
	Egress       *egress.Policy `cbor:",omitempty"`
	ProtectHosts *bool          `cbor:",omitempty"`
}

// On returns the rules after the change.
func (c *SiteNetworkChanged) On(n SiteNetwork) SiteNetwork {
	set(&n.Egress, c.Egress)
	set(&n.ProtectHosts, c.ProtectHosts)
	return n
}

func (c *SiteNetworkChanged) apply(tx *Tx) (any, error) {
	before, err := tx.SiteNetwork()
	if err != nil {
		return nil, err
	}
	after := c.On(before)
	if err := after.Egress.Validate(); err != nil {
		return nil, fault.Field("egress", msg.OfError(err))
	}
	if after.Egress.Equal(before.Egress) && after.ProtectHosts == before.ProtectHosts {
		return false, nil
	}
	tx.touch(TopicEgress)
	return true, tx.put(store.Meta, metaSiteNetwork, after)
}

// ErrCategoryEgress refuses an egress policy for a category.
var ErrCategoryEgress = fault.Field("egress", "Egress policies apply only to projects, because categories have no "+
	"apps.")

// EgressChanged changes a project's egress settings. Applied, it returns whether anything changed.
type EgressChanged struct {
	Project string
	// Inherit selects the site's default, and Policy the project's own.
	Inherit bool           `cbor:",omitempty"`
	Policy  *egress.Policy `cbor:",omitempty"`
	// Allow adds a rule to a restricted policy. A project that follows the site's default gets a copy of it.
	Allow  string `cbor:",omitempty"`
	Locked *bool  `cbor:",omitempty"`
	// Superuser permits changes to a locked policy and to the lock.
	Superuser bool `cbor:",omitempty"`
}

func (c *EgressChanged) apply(tx *Tx) (any, error) {
	p, ok, err := tx.Project(c.Project)
	if err != nil || !ok {
		return nil, orNotFound(err, "There is no such project.")
	}
	if p.Type != TypeProject {
		return nil, ErrCategoryEgress
	}
	before, after, err := c.Preview(tx)
	switch {
	case err != nil:
		return nil, err
	case after.Equal(before):
		return false, nil
	}
	tx.touch(TopicEgress)
	if after == (ProjectEgress{}) {
		return true, tx.delete(bucketEgress, []byte(p.ID))
	}
	return true, tx.put(bucketEgress, []byte(p.ID), after)
}

// Preview returns the project's settings before and after the change, without storing them.
func (c *EgressChanged) Preview(tx *Tx) (before, after ProjectEgress, err error) {
	if before, err = tx.ProjectEgress(c.Project); err != nil {
		return before, after, err
	}
	after = before
	set(&after.Locked, c.Locked)
	if !c.Superuser && (before.Locked || after.Locked) {
		return before, after, fault.New(fault.Forbidden, "Only an administrator can lock an egress policy or change "+
			"a locked one.")
	}
	after.Policy, err = c.policy(tx, before.Policy)
	return before, after, err
}

// policy returns the project's own policy after the change.
func (c *EgressChanged) policy(tx *Tx, own *egress.Policy) (*egress.Policy, error) {
	var next egress.Policy
	var invalid error
	switch {
	case c.Inherit:
		return nil, nil
	case c.Policy != nil:
		next, invalid = *c.Policy, c.Policy.Validate()
	case c.Allow != "":
		now, err := tx.EgressOf(c.Project)
		if err != nil || !now.Restricted || slices.Contains(now.Allow, c.Allow) {
			return own, err
		}
		next, invalid = now.With(c.Allow)
	default:
		return own, nil
	}
	if invalid != nil {
		return nil, fault.Field("egress", msg.OfError(invalid))
	}
	return &next, nil
}

// ProjectSavedWithEgress creates or changes a project and changes its egress settings: both or neither. Applied, it
// returns whether the egress settings changed.
type ProjectSavedWithEgress struct {
	// Created takes precedence over Changed.
	Created *ProjectCreated `cbor:",omitempty"`
	Changed *ProjectChanged `cbor:",omitempty"`
	// Event describes the change to the project. That of the egress settings is in the enclosing Recorded.
	Event  Event
	Egress EgressChanged
}

func (c *ProjectSavedWithEgress) apply(tx *Tx) (_ any, err error) {
	switch {
	case c.Created != nil:
		_, err = c.Created.apply(tx)
	case c.Changed != nil:
		_, err = c.Changed.apply(tx)
	}
	if err != nil {
		return nil, err
	}
	changed, err := c.Egress.apply(tx)
	if err != nil {
		return nil, err
	}
	return changed, tx.record(c.Event)
}
