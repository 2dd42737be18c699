package checks

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"unicode/utf8"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// MaxReason is the length of a reason, in characters of up to 4 bytes.
const MaxReason = state.MaxRiskReason / 4

func digest(cause string) string {
	sum := sha256.Sum256([]byte(cause))
	return hex.EncodeToString(sum[:12])
}

// applyAccepted marks the problems all of whose causes an administrator has accepted.
func (v *survey) applyAccepted() error {
	return v.Store.View(func(tx *state.Tx) error {
		risks, err := tx.AcceptedRisks()
		for _, accepted := range risks {
			isNew := func(cause string) bool { return !slices.Contains(accepted.Causes, digest(cause)) }
			for i := range v.Results {
				r := &v.Results[i]
				if r.Code != accepted.Code || r.Node != accepted.Node || !r.Acceptable ||
					slices.ContainsFunc(r.causes, isNew) {
					continue
				}
				if r.Accepted = &accepted; r.Status == client.CheckFailed {
					r.Status = client.CheckAccepted
				}
			}
		}
		return err
	})
}

// Acceptable returns the current problems that Accept would cover, for administrators. The node is a name or an ID, and
// is optional if the check fails on only one.
func (s *Service) Acceptable(ctx context.Context, a auth.Actor, code, node string) ([]Result, error) {
	report, err := s.Run(ctx, a)
	if err != nil {
		return nil, err
	}
	if position(code) < 0 {
		return nil, errUnknownCode
	}
	if !catalog[position(code)].Acceptable {
		return nil, fault.New(fault.Conflict, "This check reports a fault, which cannot be accepted. Fix its cause.")
	}
	found := slices.DeleteFunc(report.Results, func(r Result) bool {
		return r.Code != code || len(r.causes) == 0 || node != "" && node != r.Node && node != r.Subject
	})
	if len(found) == 0 {
		return nil, fault.New(fault.Conflict, "This check has not failed, so there is nothing to accept.")
	}
	if slices.ContainsFunc(found, func(r Result) bool { return r.Node != found[0].Node }) {
		return nil, errWhichNode
	}
	return found, nil
}

var (
	errUnknownCode = fault.New(fault.NotFound, "There is no check with this code. \"kiosc doctor --all\" lists them.")
	errWhichNode   = fault.New(fault.Invalid, "This applies to several nodes. Specify one of them with --node.")
)

// Accept records that an administrator accepts the problems that a check currently reports, and returns them.
func (s *Service) Accept(ctx context.Context, a auth.Actor, code string, in client.AcceptInput) ([]Result, error) {
	found, err := s.Acceptable(ctx, a, code, in.Node)
	if err != nil {
		return nil, err
	}
	reason := strings.TrimSpace(human.Sanitize(in.Reason))
	if reason == "" {
		return nil, fault.Field("reason", "Enter the reason why this risk is acceptable.")
	}
	if utf8.RuneCountInString(reason) > MaxReason {
		return nil, fault.Field("reason", msg.New("The reason can have at most %d characters.", MaxReason))
	}
	accepted := state.AcceptedRisk{
		Code:   code,
		Node:   found[0].Node,
		Reason: reason,
		User:   cmp.Or(a.User.Name, a.Via()),
		At:     timeline.Now(),
	}
	for i := range found {
		found[i].Status, found[i].Accepted = client.CheckAccepted, &accepted
		for _, cause := range found[i].causes {
			accepted.Causes = append(accepted.Causes, digest(cause))
		}
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, "", "risk_accept",
		msg.New("accept the risk %s", label(code, found[0].Subject)))
	e.Extra = map[string]string{"reason": reason, "problem": human.Truncate(found[0].Message.String(), MaxReason)}
	if _, err := timeline.Act[any](ctx, s.cfg.Timeline, &state.RiskAccepted{Risk: accepted}, e); err != nil {
		return nil, err
	}
	return found, nil
}

// Reopen undoes Accept. The node is optional if the risk is accepted on only one.
func (s *Service) Reopen(ctx context.Context, a auth.Actor, code, node string) error {
	if err := a.CheckAdmin(); err != nil {
		return err
	}
	if position(code) < 0 {
		return errUnknownCode
	}
	// If nothing matches, the command is still proposed, because this manager may be behind the leader.
	c, name, matches := &state.RiskReopened{Code: code, Node: node}, "", 0
	err := s.cfg.Store.View(func(tx *state.Tx) error {
		risks, err := tx.AcceptedRisks()
		for _, r := range risks {
			var n state.Node
			if r.Node != "" && err == nil {
				n, _, err = tx.Node(r.Node)
			}
			if r.Code == code && (node == "" || node == r.Node || node == n.Name) {
				c.Node, name, matches = r.Node, n.Name, matches+1
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	if matches > 1 {
		return errWhichNode
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, "", "risk_reopen", msg.New("reopen the risk %s", label(code, name)))
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, c, e)
	return err
}

func label(code, node string) string { return strings.TrimSuffix(code+" ("+node+")", " ()") }
