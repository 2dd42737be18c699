package projects

import (
	"context"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/egress"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// DefaultEgress is the policy text that selects the site's default.
const DefaultEgress = "default"

// Egress is a project's egress policy as an actor sees it.
type Egress struct {
	// Policy is the one in effect, which is SiteDefault if Inherited is set.
	Policy, SiteDefault egress.Policy
	Inherited, Locked   bool
	MayChange, MayLock  bool
	// Blocked lists the attempts that the policy still blocks, newest first, if the actor may read the project's logs.
	Blocked []Blocked
}

// Blocked is a container's latest blocked attempt to reach a destination.
type Blocked struct {
	Container, Title string
	Destination      egress.Destination
	At               time.Time
	// Rule allows the destination; empty if no rule can.
	Rule string
}

// EgressChange changes the fields that are not nil.
type EgressChange struct {
	// Policy is DefaultEgress, or text that egress.Parse reads.
	Policy *string
	Locked *bool
}

// Egress returns a project's egress policy to those who see its containers.
func (s *Service) Egress(a auth.Actor, project string) (e Egress, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if _, err := egressProject(tx, a, project, auth.ViewContainer); err != nil {
			return err
		}
		own, err := tx.ProjectEgress(project)
		if err != nil {
			return err
		}
		site, err := tx.SiteNetwork()
		if err != nil {
			return err
		}
		manages := a.Check(tx, project, auth.ManageEgress) == nil
		e = Egress{
			Policy:      site.Egress,
			SiteDefault: site.Egress,
			Inherited:   own.Policy == nil,
			Locked:      own.Locked,
			MayChange:   manages && (!own.Locked || a.Administers()),
			MayLock:     manages && a.Administers(),
		}
		if own.Policy != nil {
			e.Policy = *own.Policy
		}
		if a.Check(tx, project, auth.ViewLogs) == nil {
			e.Blocked, err = stillBlocked(tx, project, e.Policy)
		}
		return err
	})
	return e, err
}

func egressProject(tx *state.Tx, a auth.Actor, id string, right auth.Right) (state.Project, error) {
	if err := a.Check(tx, id, right); err != nil {
		return state.Project{}, err
	}
	p, _, err := tx.Project(id)
	if err == nil && p.Type != state.TypeProject {
		err = state.ErrCategoryEgress
	}
	return p, err
}

func stillBlocked(tx *state.Tx, project string, policy egress.Policy) (list []Blocked, err error) {
	attempts, err := tx.BlockedOf(project)
	if err != nil || len(attempts) == 0 {
		return nil, err
	}
	protected, err := protectedHosts(tx, project, attempts)
	if err != nil {
		return nil, err
	}
	for _, attempt := range attempts {
		c, exists, err := tx.Container(attempt.Container)
		if err != nil {
			return nil, err
		}
		if !exists || c.Project != project || policy.Allows(attempt.Destination) {
			continue
		}
		// After a lookup has succeeded, the agent knows better, because KIOSC_APP_ACCESS may open a manager.
		if d := &attempt.Destination; protected[d.Host] && (d.Protocol == egress.DNS || !egress.ValidName(d.Host)) {
			d.Protected = true
		}
		b := Blocked{Container: c.ID, Title: c.Spec.Title, Destination: attempt.Destination, At: attempt.At}
		if rule, ok := attempt.Destination.Suggestion(); ok {
			b.Rule = rule.String()
		}
		list = append(list, b)
	}
	return list, nil
}

// SetEgress changes a project's egress policy, its lock, or both.
func (s *Service) SetEgress(ctx context.Context, a auth.Actor, project string, change EgressChange) (Egress, error) {
	return s.changeEgress(ctx, a, project, change.fill)
}

func (change EgressChange) fill(c *state.EgressChanged) error {
	c.Locked = change.Locked
	if change.Policy == nil {
		return nil
	}
	if c.Inherit = strings.EqualFold(notation.Clean(*change.Policy), DefaultEgress); c.Inherit {
		return nil
	}
	policy, err := egress.Parse(*change.Policy)
	if err != nil {
		return fault.Field("egress", msg.OfError(err))
	}
	c.Policy = &policy
	return nil
}

// AllowEgress adds a rule to a project's allow list. An open policy stays open, and a project that follows a restricted
// default gets its own copy.
func (s *Service) AllowEgress(ctx context.Context, a auth.Actor, project, rule string) (Egress, error) {
	return s.changeEgress(ctx, a, project, func(c *state.EgressChanged) error {
		r, err := egress.ParseEntry(rule)
		if err != nil {
			return fault.Field("rule", msg.OfError(err))
		}
		c.Allow = r.String()
		return nil
	})
}

// changeEgress proposes even a change that looks redundant, because this manager's state may lag. Applying it then
// stores nothing and records no event.
func (s *Service) changeEgress(ctx context.Context, a auth.Actor, project string,
	fill func(*state.EgressChanged) error) (Egress, error) {
	c := &state.EgressChanged{Project: project, Superuser: a.Administers()}
	var e state.Event
	err := s.store.View(func(tx *state.Tx) error {
		p, err := egressProject(tx, a, project, auth.ManageEgress)
		if err != nil {
			return err
		}
		if err := fill(c); err != nil {
			return err
		}
		e, err = egressEvent(tx, a, p, c)
		return err
	})
	if err != nil {
		return Egress{}, err
	}
	if _, err := timeline.Act[bool](ctx, s.cfg.Timeline, c, e); err != nil {
		return Egress{}, err
	}
	return s.Egress(a, project)
}

// saveWithEgress adds a change of the egress settings to c and commits both. The caller has authorized them.
func (s *Service) saveWithEgress(ctx context.Context, a auth.Actor, p state.Project, c *state.ProjectSavedWithEgress,
	change EgressChange) (state.Project, error) {
	c.Egress = state.EgressChanged{Project: p.ID, Superuser: a.Administers()}
	if err := change.fill(&c.Egress); err != nil {
		return p, err
	}
	var e state.Event
	err := s.store.View(func(tx *state.Tx) (err error) {
		e, err = egressEvent(tx, a, p, &c.Egress)
		return err
	})
	if err != nil {
		return p, err
	}
	if _, err := timeline.Act[bool](ctx, s.cfg.Timeline, c, e); err != nil {
		return p, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		p, _, err = tx.Project(p.ID)
		return err
	})
	return p, err
}

func egressEvent(tx *state.Tx, a auth.Actor, p state.Project, c *state.EgressChanged) (state.Event, error) {
	before, after, err := c.Preview(tx)
	if err != nil {
		return state.Event{}, err
	}
	site, err := tx.SiteNetwork()
	e := projectEvent(a, p, "project_egress", describeEgress(c, before, after, site.Egress))
	e.Extra = map[string]string{
		"old_egress": ownPolicy(before),
		"new_egress": ownPolicy(after),
		"old_locked": strconv.FormatBool(before.Locked),
		"new_locked": strconv.FormatBool(after.Locked),
	}
	return e, err
}

func ownPolicy(own state.ProjectEgress) string {
	if own.Policy == nil {
		return DefaultEgress
	}
	return own.Policy.String()
}

func describeEgress(c *state.EgressChanged, before, after state.ProjectEgress, site egress.Policy) msg.Text {
	name := func(own state.ProjectEgress) msg.Text {
		if own.Policy == nil {
			return msg.New("the site default (%s)", timeline.ShortPolicy(site))
		}
		return msg.Verbatim(timeline.ShortPolicy(*own.Policy))
	}
	samePolicy := ownPolicy(before) == ownPolicy(after)
	switch {
	case c.Allow != "":
		return msg.New("allow %s in the egress policy of {project}", c.Allow)
	case before.Locked == after.Locked:
		return msg.New("change the egress policy of {project} from %s to %s", name(before), name(after))
	case samePolicy && after.Locked:
		return "lock the egress policy of {project}"
	case samePolicy:
		return "unlock the egress policy of {project}"
	case after.Locked:
		return msg.New("change the egress policy of {project} from %s to %s and lock it", name(before), name(after))
	}
	return msg.New("change the egress policy of {project} from %s to %s and unlock it", name(before), name(after))
}
