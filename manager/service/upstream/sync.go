package upstream

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// Node is the leader's, whose state is brought to what the upstream site has.
type Node interface {
	Store() *state.Store
	Propose(ctx context.Context, c state.Command) (any, error)
}

// SyncConfig is what a Syncer works with.
type SyncConfig struct {
	Node Node
	// Source says which site is asked; its error is for people.
	Source  func() (Source, error)
	Options Options
	Logger  *slog.Logger
}

// Syncer brings the state to what the upstream site has.
type Syncer struct{ cfg SyncConfig }

// NewSyncer makes a Syncer.
func NewSyncer(cfg SyncConfig) *Syncer { return &Syncer{cfg} }

// Run syncs once, on the leader. When it ends half-way, with ctx or with the leadership, what was taken over stays, and
// the next run does the rest. Runs must not overlap, though two that do, at an old leader and a new one, do no harm.
func (s *Syncer) Run(ctx context.Context) (summary msg.Text, err error) {
	p, done, err := s.sync(ctx)
	if ctx.Err() != nil && err != nil {
		return "", err
	}
	done.Skipped = append(p.tally.Skipped, done.Skipped...)
	if noted := s.note(ctx, done, err); noted != nil {
		return "", noted
	}
	if err != nil {
		s.cfg.Logger.Warn("upstream sync failed", "reason", s.sentence(err))
		return "", err
	}
	for _, counts := range []struct{ done, plan *state.UpstreamCounts }{{&done.Users, &p.tally.Users},
		{&done.Projects, &p.tally.Projects}, {&done.Roles, &p.tally.Roles}} {
		counts.done.Unchanged += counts.plan.Unchanged
	}
	summary = describe(done)
	level := slog.LevelDebug
	if len(p.users)+len(p.projects)+len(p.roles) > 0 {
		level = slog.LevelInfo
	}
	s.cfg.Logger.Log(ctx, level, "synced with the upstream site", "result", summary.String())
	return summary, nil
}

// sync returns what was planned and what came of it, which may be a part.
func (s *Syncer) sync(ctx context.Context) (p plan, done state.UpstreamTally, err error) {
	answer, err := s.fetch(ctx)
	if err != nil {
		return p, done, err
	}
	err = s.cfg.Node.Store().View(func(tx *state.Tx) error {
		p, err = makePlan(tx, answer, s.cfg.Options)
		return err
	})
	if err != nil {
		return p, done, err
	}
	for _, batch := range p.batches() {
		got, err := s.cfg.Node.Propose(ctx, batch)
		if err != nil {
			return p, done, fmt.Errorf("applying a batch of the response: %w", err)
		}
		tally, _ := got.(state.UpstreamTally)
		add(&done, tally)
	}
	return p, done, nil
}

// fetch gets an answer that is whole and has something in it.
func (s *Syncer) fetch(ctx context.Context) (*Answer, error) {
	source, err := s.cfg.Source()
	if err != nil {
		return nil, err
	}
	raw, err := source.Fetch(ctx, func(cause string) {
		s.cfg.Logger.Warn("upstream site is unreachable", "cause", cause)
	})
	if err != nil {
		return nil, err
	}
	answer, err := Parse(raw)
	if err == nil && len(answer.projects) == 0 && len(answer.revoked) == 0 {
		return nil, fault.New(fault.Conflict, "The upstream site shares no projects with this site, so nothing was "+
			"changed. On the upstream site, set the access level of at least one project to \"read roles\".")
	}
	return answer, err
}

// batchSize is about how many bytes of items go into one command. It leaves room for the largest item in 1 MiB.
const batchSize = 512 << 10

// itemSize is what an item has beside its texts, at most.
const itemSize = 160

// batches cuts the plan into commands, in the order in which they are applied.
func (p *plan) batches() []*state.UpstreamTaken {
	var all []*state.UpstreamTaken
	room := 0
	next := func(size int) *state.UpstreamTaken {
		if room -= size + itemSize; room < 0 || len(all) == 0 {
			all = append(all, &state.UpstreamTaken{ID: uuid.NewString(), At: time.Now().UTC().Round(0)})
			room = batchSize - size - itemSize
		}
		return all[len(all)-1]
	}
	for _, u := range p.users {
		b := next(textSize(u.Name, u.FullName, u.FirstName, u.LastName, u.Email,
			u.ID) + textSize(u.AdditionalEmails...) + textSize(u.Groups...))
		b.Users = append(b.Users, u)
	}
	for _, project := range p.projects {
		b := next(textSize(project.ID, project.Parent, project.Title, project.Description, project.Readme,
			project.Owner, project.Assignment))
		b.Projects = append(b.Projects, project)
	}
	for _, r := range p.roles {
		b := next(textSize(r.ID, r.Project, r.User, string(r.Role)))
		b.Roles = append(b.Roles, r)
	}
	return all
}

func textSize(texts ...string) (size int) {
	for _, text := range texts {
		size += len(text) + 2
	}
	return size
}

func add(to *state.UpstreamTally, part state.UpstreamTally) {
	for _, c := range []struct {
		to   *state.UpstreamCounts
		part state.UpstreamCounts
	}{{&to.Users, part.Users}, {&to.Projects, part.Projects}, {&to.Roles, part.Roles}} {
		c.to.Created += c.part.Created
		c.to.Changed += c.part.Changed
		c.to.Removed += c.part.Removed
		c.to.Unchanged += c.part.Unchanged
	}
	to.Skipped = append(to.Skipped, part.Skipped...)
}

// describe is the summary of a run.
func describe(t state.UpstreamTally) (summary msg.Text) {
	users, projects, roles := &t.Users, &t.Projects, &t.Roles
	return msg.New("users: %d created, %d changed, %d unchanged; projects: %d created, %d changed, %d unchanged; "+
		"roles: %d created, %d changed, %d removed, %d unchanged; %d skipped", users.Created, users.Changed,
		users.Unchanged, projects.Created, projects.Changed, projects.Unchanged, roles.Created, roles.Changed,
		roles.Removed, roles.Unchanged, len(t.Skipped))
}

// sentence is what people see of an error.
func (s *Syncer) sentence(err error) string {
	var refused *fault.Error
	if errors.As(err, &refused) {
		return refused.Sentence().String()
	}
	s.cfg.Logger.Error("upstream sync failed with an internal error", "error", err)
	return "The sync failed because of an internal error. See the leader's log for details."
}

// note keeps what there is to tell, where it is something else than before.
func (s *Syncer) note(ctx context.Context, done state.UpstreamTally, failed error) error {
	var last state.UpstreamResult
	err := s.cfg.Node.Store().View(func(tx *state.Tx) (err error) {
		last, _, err = tx.UpstreamResult()
		return err
	})
	if err != nil {
		return err
	}
	at := time.Now().UTC().Round(0)
	next := last
	next.Error = ""
	if failed != nil {
		next.Error = human.Truncate(s.sentence(failed), state.MaxTaskSummary)
	} else {
		next.Skipped, next.Skips = len(done.Skipped), done.Skipped[:min(len(done.Skipped), state.MaxUpstreamSkips)]
	}
	told := next.Error != last.Error || next.Skipped != last.Skipped ||
		!slices.EqualFunc(next.Skips, last.Skips, sameSkip)
	changed := did(done.Users) || did(done.Projects) || did(done.Roles)
	if !told && !changed {
		return nil
	}
	if told || next.Since.IsZero() {
		next.Since = at
	}
	if changed {
		next.ChangedAt, next.Users, next.Projects, next.Roles = at, done.Users, done.Projects, done.Roles
	}
	_, err = s.cfg.Node.Propose(ctx, &state.UpstreamSynced{Result: next})
	return err
}

func did(c state.UpstreamCounts) bool { return c.Created+c.Changed+c.Removed > 0 }

// sameSkip ignores ReasonMsg, which is not always stored.
func sameSkip(a, b state.UpstreamSkip) bool {
	return a.Kind == b.Kind && a.Name == b.Name && a.Reason == b.Reason
}
