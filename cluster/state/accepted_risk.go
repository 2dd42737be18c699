package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
)

var bucketAcceptedRisks = bucket("accepted_risks") // node id or "", code → AcceptedRisk

// Limits of an accepted risk.
const (
	MaxRiskReason = 2000 // bytes
	MaxRiskCauses = 1000
	maxRiskName   = 64 // bytes of a code or a cause
)

// AcceptedRisk is an administrator's decision to live with a failed check.
type AcceptedRisk struct {
	Code string
	// Node is the ID of the node that the check is about; empty for the site.
	Node string `cbor:",omitempty"`
	// Causes identify the problems that the check reported then. Other problems are not accepted.
	Causes []string
	Reason string
	User   string // name
	At     time.Time
}

// RiskAccepted stores a decision, and replaces an earlier one about the same check and node.
type RiskAccepted struct {
	Risk AcceptedRisk
}

func (c *RiskAccepted) apply(tx *Tx) (any, error) {
	r, tooLong := c.Risk, func(name string) bool { return len(name) > maxRiskName }
	if r.Code == "" || tooLong(r.Code) || slices.ContainsFunc(r.Causes, tooLong) || len(r.Reason) > MaxRiskReason {
		return nil, fault.New(fault.Invalid, "The accepted risk is not valid.")
	}
	if len(r.Causes) > MaxRiskCauses {
		return nil, fault.New(fault.Conflict, "This check reports too many problems to accept. Fix some of them first.")
	}
	if r.Node != "" && tx.raw(bucketNodes, []byte(r.Node)) == nil {
		return nil, fault.New(fault.NotFound, "The node has since been removed.")
	}
	return nil, tx.put(bucketAcceptedRisks, key(r.Node, r.Code), r)
}

// RiskReopened removes a decision.
type RiskReopened struct {
	Code string
	Node string `cbor:",omitempty"`
}

func (c *RiskReopened) apply(tx *Tx) (any, error) {
	if tx.raw(bucketAcceptedRisks, key(c.Node, c.Code)) == nil {
		return nil, fault.New(fault.Conflict, "This risk has not been accepted.")
	}
	return nil, tx.delete(bucketAcceptedRisks, key(c.Node, c.Code))
}

// AcceptedRisks lists the decisions, in a stable order.
func (tx *Tx) AcceptedRisks() (list []AcceptedRisk, err error) {
	err = each(tx, bucketAcceptedRisks, nil, func(_ []byte, r AcceptedRisk) bool {
		list = append(list, r)
		return true
	})
	return list, err
}

// forgetRisks removes the decisions about a node. There are none below level 7.
func (tx *Tx) forgetRisks(node string) error {
	all, err := tx.AcceptedRisks()
	for _, r := range all {
		if r.Node == node {
			err = errors.Join(err, tx.delete(bucketAcceptedRisks, key(r.Node, r.Code)))
		}
	}
	return err
}
