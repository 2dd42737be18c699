// Package checks is the one list of what can be wrong with a site. The admin overview, "kiosc doctor", "kiosc cluster
// status" and the administrators' notifications read it.
//
// Invariants:
//   - Every run reports every code, and works without a leader: a check that cannot tell is unknown, never ok.
//   - An accepted risk covers only the problems that the check reported when it was accepted.
//   - Accepting a risk does not affect notifications.
package checks

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/images"
	"kiosc/manager/service/people"
	"kiosc/manager/service/site"
	"kiosc/manager/service/timeline"
)

// Config holds the sources of the checks.
type Config struct {
	Store    *state.Store
	Timeline *timeline.Timeline
	Site     *site.Service
	People   *people.Service
	Images   *images.Service
	Apps     *apps.Service
	// Facts is nil if the services run without a manager, whose checks are then unknown.
	Facts func() (Facts, error)
}

// Facts are what the responding manager knows about its configuration and its components.
type Facts struct {
	// URL is KIOSC_URL; empty if it is not set.
	URL string
	// Certificate is set if the manager serves TLS, and Proxied if it trusts a reverse proxy.
	Certificate, SelfSigned, Proxied bool
	SeparateOrigin, Subdomains       bool
	MailServer                       bool
	// AwaitsACME is set while a self-signed certificate stands in for one from ACME.
	AwaitsACME bool
	// Backups and Store are empty if there is no schedule, or the store is unavailable.
	Backups, Store Location
	// StoreChecked is false until the manager has looked for the store. StoreNeeded is false if nothing uses it.
	StoreChecked, StoreNeeded        bool
	ScheduledSnapshots, ImageArchive bool
	StoreProblems                    []msg.Text
	SnapshotProblems, Undelivered    []site.Concern
}

// Location is a directory or an S3 URL.
type Location struct {
	Name string
	// Local is set for a directory on the manager's own disks.
	Local bool
}

// Service is safe for concurrent use.
type Service struct{ cfg Config }

// New creates a Service.
func New(cfg Config) *Service { return &Service{cfg} }

// Result is the outcome of a check. A check that finds several problems has a result for each.
type Result struct {
	Definition
	Status string
	// Node and Subject are the ID and name of a node. Subject can also name a task or an app.
	Node, Subject string
	Message       msg.Text
	// Page has more about the problem; empty for none.
	Page string
	// Accepted is also set if the accepted problem is currently absent, so that it can be reopened.
	Accepted *state.AcceptedRisk

	// causes identify the problem for AcceptedRisk.Causes.
	causes []string
	// concern is the notification; its Key is empty for none.
	concern site.Concern
}

// ManualPath is the path of the check's section in the built-in manual.
func (d Definition) ManualPath() string { return "/manual/" + d.Manual }

// Report has the results, and the data that they are based on.
type Report struct {
	// Results are ordered by status, then by severity.
	Results  []Result
	Cluster  site.ClusterStatus
	Recovery *site.Recovery // may be nil
	Apps     []*apps.Entry
}

// survey is one run of the checks.
type survey struct {
	Config
	Report
	ctx   context.Context
	facts *Facts // nil if unknown
	// tasks are unknown if leaderless is set.
	tasks      []site.TaskStatus
	leaderless bool
}

// operator reads the sources, once the caller is known to be an administrator.
var operator = auth.Operator()

// Run runs all checks, for administrators.
func (s *Service) Run(ctx context.Context, a auth.Actor) (Report, error) {
	if err := a.CheckAdmin(); err != nil {
		return Report{}, err
	}
	v, err := s.survey(ctx, (*survey).backups, (*survey).recovery, (*survey).hardening, (*survey).setup,
		(*survey).failedApps, (*survey).passRest, (*survey).applyAccepted)
	if err != nil {
		return Report{}, err
	}
	statuses := []string{client.CheckFailed, client.CheckUnknown, client.CheckAccepted, client.CheckOK}
	severities := []string{critical, warning, info}
	slices.SortStableFunc(v.Results, func(a, b Result) int {
		return cmp.Or(slices.Index(statuses, a.Status)-slices.Index(statuses, b.Status),
			slices.Index(severities, a.Severity)-slices.Index(severities, b.Severity),
			position(a.Code)-position(b.Code))
	})
	return v.Report, nil
}

// Concerns returns the problems that administrators are notified of. The leader calls it often, so it skips the checks
// that never notify. It fails without a leader, so that no problem counts as resolved just because it is unknown.
func (s *Service) Concerns(ctx context.Context) (list []site.Concern, err error) {
	v, err := s.survey(ctx)
	if err != nil {
		return nil, err
	}
	if v.leaderless {
		return nil, errNoLeader
	}
	for _, r := range v.Results {
		if r.concern.Key != "" {
			list = append(list, r.concern)
		}
	}
	return list, nil
}

// survey runs the checks that notify, and then further steps.
func (s *Service) survey(ctx context.Context, further ...func(*survey) error) (*survey, error) {
	v := &survey{Config: s.cfg, ctx: ctx}
	notifying := []func(*survey) error{(*survey).load, (*survey).nodes, (*survey).failedTasks, (*survey).decisions,
		(*survey).content}
	for _, step := range append(notifying, further...) {
		if err := step(v); err != nil {
			return nil, fmt.Errorf("checking the site: %w", err)
		}
	}
	return v, nil
}

// add returns the new result, which is valid until the next one is added.
func (v *survey) add(code, status string, message msg.Text) *Result {
	v.Results = append(v.Results, Result{Definition: catalog[position(code)], Status: status, Message: message})
	return &v.Results[len(v.Results)-1]
}

// fail adds a problem. Causes tell it apart from others that the check can find.
func (v *survey) fail(code, page string, message msg.Text, causes ...string) *Result {
	r := v.add(code, client.CheckFailed, message)
	if r.Page, r.causes = page, causes; len(causes) == 0 {
		r.causes = []string{code}
	}
	return r
}

// notify adds problems that administrators are also notified of.
func (v *survey) notify(code string, concerns ...site.Concern) (last *Result) {
	for _, c := range concerns {
		last = v.fail(code, c.Page, c.Text, c.Text.String())
		last.concern = c
	}
	return last
}

// unknown marks the checks that have no result so far.
func (v *survey) unknown(why msg.Text, codes ...string) {
	for _, code := range codes {
		if !v.reported(code) {
			v.add(code, client.CheckUnknown, why)
		}
	}
}

func (v *survey) reported(code string) bool {
	return slices.ContainsFunc(v.Results, func(r Result) bool { return r.Code == code })
}

func (v *survey) passRest() error {
	for _, d := range catalog {
		if !v.reported(d.Code) {
			v.add(d.Code, client.CheckOK, d.Passed)
		}
	}
	return nil
}
