package state

import (
	"kiosc/cluster/egress"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/store"
)

// EgressPolicies is the feature level of egress policies and host protection.
const EgressPolicies FeatureLevel = 6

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

// SiteNetworkChanged changes the fields that are not nil. Applied, it returns the SiteNetwork.
type SiteNetworkChanged struct {
	Egress       *egress.Policy `cbor:",omitempty"`
	ProtectHosts *bool          `cbor:",omitempty"`
}

func (c *SiteNetworkChanged) apply(tx *Tx) (any, error) {
	n, err := tx.SiteNetwork()
	if err != nil {
		return nil, err
	}
	if c.Egress != nil {
		n.Egress = *c.Egress
	}
	if c.ProtectHosts != nil {
		n.ProtectHosts = *c.ProtectHosts
	}
	if err := n.Egress.Validate(); err != nil {
		return nil, fault.Field("egress", msg.OfError(err))
	}
	tx.touch(TopicEgress)
	return n, tx.put(store.Meta, metaSiteNetwork, n)
}

// EgressChanged changes a project's egress settings. Applied, it returns the ProjectEgress.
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
		return nil, fault.Field("egress", "Egress policies apply only to projects, because categories have no "+
			"containers.")
	}
	own, err := tx.ProjectEgress(p.ID)
	if err != nil {
		return nil, err
	}
	if !c.Superuser && (own.Locked || c.Locked != nil) {
		return nil, fault.New(fault.Forbidden, "Only an administrator can lock an egress policy or change a locked one.")
	}
	if c.Locked != nil {
		own.Locked = *c.Locked
	}
	if own.Policy, err = c.policy(tx, own.Policy); err != nil {
		return nil, err
	}
	tx.touch(TopicEgress)
	if own == (ProjectEgress{}) {
		return own, tx.delete(bucketEgress, []byte(p.ID))
	}
	return own, tx.put(bucketEgress, []byte(p.ID), own)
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
		if err != nil || !now.Restricted {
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
