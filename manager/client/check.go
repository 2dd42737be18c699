package client

import (
	"context"
	"time"
)

// The values of Check.Severity.
const (
	SeverityCritical = "critical"
	SeverityWarning  = "warning"
	SeverityInfo     = "info"
)

// The values of Check.Status.
const (
	CheckOK       = "ok"
	CheckFailed   = "failed"
	CheckAccepted = "accepted"
	CheckUnknown  = "unknown"
)

// Checks are ordered by status, with failed ones first, and then by severity.
type Checks struct {
	Checks []Check `json:"checks"`
}

// Check is the result of a check. A code appears once for each problem that its check has found.
type Check struct {
	Code      string `json:"code"`
	Category  string `json:"category"`
	Severity  string `json:"severity"`
	Status    string `json:"status"`
	Subject   string `json:"subject"` // name of a node, task or app; empty for the site
	Message   string `json:"message"`
	Remedy    string `json:"remedy"`     // empty unless the check has failed or is accepted
	ManualURL string `json:"manual_url"` // only a path if the site's URL is unknown
	// Acceptable is false for faults, which must be fixed.
	Acceptable bool          `json:"acceptable"`
	Accepted   *AcceptedRisk `json:"accepted,omitempty"`
}

// Fails reports whether the result needs an administrator's action.
func (c Check) Fails() bool { return c.Status == CheckFailed && c.Severity != SeverityInfo }

// AcceptedRisk is an administrator's decision to live with a failed check.
type AcceptedRisk struct {
	Reason string    `json:"reason"`
	User   string    `json:"user"`
	At     time.Time `json:"at"`
}

// AcceptInput accepts the problems that a check currently reports.
type AcceptInput struct {
	Reason string `json:"reason"`
	// Node is a name or an ID. It is required if the check fails on several nodes.
	Node string `json:"node,omitempty"`
}

// ReopenInput undoes an acceptance.
type ReopenInput struct {
	// Node is a name or an ID. It is required if the risk is accepted on several nodes.
	Node string `json:"node,omitempty"`
}

// Checks runs all checks of the site. It works without a quorum.
func (c *Client) Checks(ctx context.Context) (Checks, error) {
	return call[Checks](ctx, c, get("/kioscadmin/api/checks"))
}

// AcceptRisk accepts a failed check, and returns the problems that this covers.
func (c *Client) AcceptRisk(ctx context.Context, code string, in AcceptInput) (Checks, error) {
	return call[Checks](ctx, c, post("/kioscadmin/api/checks/accept/{check}", code).json(in))
}

// ReopenRisk undoes AcceptRisk.
func (c *Client) ReopenRisk(ctx context.Context, code string, in ReopenInput) error {
	return c.exec(ctx, post("/kioscadmin/api/checks/reopen/{check}", code).json(in))
}
