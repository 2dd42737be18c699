package apps

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// RollbackInput selects the revision that a rollback restores.
type RollbackInput struct {
	// Revision is the target, or 0 for the previous revision.
	Revision uint64
	// Current must still be the container's revision, unless it is 0.
	Current uint64
	// Secrets are values for the target's secret keys and its registry password. Others keep their current values.
	Secrets map[string]string
}

// RollbackPlan describes the effect of a rollback.
type RollbackPlan struct {
	// Container is as it was before the rollback.
	Container state.Container
	// Target.Resolved is the image to pin. If it is empty, only the settings are restored.
	Target      Version
	Differences []Difference
	Restarts    bool
	// Deploys means that the rollback is a state.Deployment, because it replaces running code or a pending deployment.
	Deploys bool
	// MissingSecrets need a value from the user. The values of DroppedSecrets are deleted.
	MissingSecrets, DroppedSecrets []string
	// Conflict is why the rollback is not possible now, or nil.
	Conflict *fault.Error
}

// RemovesUserInstances reports whether the rollback removes per-user instances instead of restarting the app.
func (p *RollbackPlan) RemovesUserInstances() bool {
	return p.Restarts && p.Container.Spec.Instances == spec.PerUser
}

// PlanRollback previews a rollback to a revision, or to the previous one if the number is 0.
func (s *Service) PlanRollback(a auth.Actor, id string, revision uint64) (p RollbackPlan, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err := ContainerFor(tx, a, id, auth.EditContainer)
		if err != nil {
			return err
		}
		if tx.FeatureLevel() < state.ReleaseA3110a68 {
			return consensus.ErrTooEarly
		}
		h, err := historyOf(tx, &c)
		if err != nil {
			return err
		}
		if previous := c.Deployment.Previous; c.Deployment.Trying() && previous != nil {
			revision = cmp.Or(revision, previous.Revision)
			secrets := make(map[string][]byte)
			maps.Copy(secrets, c.Secrets)
			maps.Copy(secrets, previous.Secrets) // the values that have worked
			c.Secrets = secrets
		}
		target, err := h.rollbackTarget(revision)
		if err != nil {
			return err
		}
		deploys := c.Deployment.Trying() || c.Status.Active() && c.Spec.Bundle != target.Bundle
		siblings, err := tx.AppsOf(c.Project)
		p = RollbackPlan{
			Container: c,
			Target:    target,
			Differences: slices.DeleteFunc(h.Differences(c.Revision, target.Number), func(d Difference) bool {
				return d.Secret && d.Before == d.After // it keeps its value
			}),
			Deploys:        deploys,
			Restarts:       deploys || tx.RollbackRestarts(&c, &target.Revision),
			MissingSecrets: without(target.SecretKeys, c.Secrets),
			DroppedSecrets: without(c.Spec.SecretKeys, target.SecretKeySet()),
			Conflict:       rollbackConflict(&c, &h[0].Revision, &target.Revision, siblings, deploys),
		}
		if key := target.RegistrySecret(); key != c.Spec.RegistrySecret() {
			if key != "" {
				p.MissingSecrets = append(p.MissingSecrets, passwordKey(&target.Spec))
			} else {
				p.DroppedSecrets = append(p.DroppedSecrets, passwordKey(&c.Spec))
			}
		}
		return err
	})
	return p, err
}

func (h History) rollbackTarget(number uint64) (Version, error) {
	target, ok := h.Version(number)
	switch {
	case number == h[0].Number:
		return target, fault.New(fault.Conflict,
			msg.New("Revision %d is the current revision. Choose an earlier one.", number))
	case ok:
		return target, nil
	case number > h[0].Number:
		return target, state.ErrNoRevision
	case number > 0:
		return target, fault.New(fault.NotFound,
			msg.New("Revision %d is no longer available. Choose one of the app's revisions.", number))
	}
	// A failed deployment and its automatic restore leave the app as it was, so neither counts.
	current := h[0].Number
	for _, v := range h {
		switch {
		case v.Number == current && v.Automatic:
			current = v.Restores
		case v.Number < current && !v.Failed:
			return v, nil
		}
	}
	return target, fault.New(fault.Conflict, "This app has no earlier revision.")
}

// rollbackConflict detects a repeated request. It also anticipates the errors that the state would report for fields of
// the update form, which a rollback does not have.
func rollbackConflict(c *state.Container, current, target *state.Revision, siblings []state.Container,
	deploys bool) *fault.Error {
	hasTitle := func(other state.Container) bool { return other.ID != c.ID && other.Spec.Title == target.Title }
	switch {
	case current.Restores == target.Number && c.Status.Pinned == target.Resolved && !c.Status.Differs() &&
		!c.Status.RestartFailed():
		return fault.New(fault.Conflict,
			msg.New("The app has already been rolled back to revision %d.", target.Number))
	case !deploys && c.Spec.Mode() != target.Mode() && (c.Status.Active() || c.Status.Pending()):
		return fault.New(fault.Conflict,
			msg.New("Revision %d has a different instance mode. Stop the app, then roll back.", target.Number))
	case slices.ContainsFunc(siblings, hasTitle):
		return fault.New(fault.Conflict, msg.New("Another app in this project now has the title \"%s\". Rename that "+
			"app, then roll back.", target.Title))
	}
	return nil
}

// without returns the keys that are not in m.
func without[V any](keys []string, m map[string]V) []string {
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { _, ok := m[key]; return ok })
}

// Rollback adds a revision with the settings, code, dependencies and image of an earlier one, under the same rules as
// an update. It returns the plan that it has applied, and does not wait for the restart.
func (s *Service) Rollback(ctx context.Context, a auth.Actor, id string, in RollbackInput) (RollbackPlan, error) {
	p, err := s.PlanRollback(a, id, in.Revision)
	c := p.Container
	switch {
	case err != nil:
		return p, err
	case p.Conflict != nil:
		return p, p.Conflict
	case in.Current != 0 && in.Current != c.Revision:
		return p, fault.New(fault.Conflict, msg.New("The app has changed and is now at revision %d. Review the "+
			"differences, then try again.", c.Revision))
	}
	settings, err := p.settings(in.Secrets)
	if err != nil {
		return p, err
	}
	if err := s.define(a, &c, ContainerInput{Spec: settings, Template: c.Template}, settings); err != nil {
		return p, err
	}
	e := ContainerEvent(a, &c, "rollback_container",
		msg.New("roll back app {container} to revision %d", p.Target.Number))
	after, err := timeline.Act[state.Container](ctx, s.cfg.Timeline, &state.ContainerUpdated{
		Container: c.ID,
		Spec:      c.Spec,
		Secrets:   c.Secrets,
		Template:  c.Template,
		Seen:      c.ModifiedAt,
		User:      a.User.Name,
		Via:       a.Via(),
		Time:      e.Time,
		Restores:  p.Target.Number,
		Deploy:    p.Deploys,
	}, e)
	p.Restarts = p.Deploys || after.Status.Generation > c.Status.Generation
	return p, err
}

// settings returns the target's settings, with the supplied secret values in the environment.
func (p *RollbackPlan) settings(secrets map[string]string) (spec.Spec, error) {
	s := p.Target.Spec
	variables := maps.Clone(secrets)
	if password, ok := secrets[passwordKey(&s)]; ok && s.RegistryUser != "" {
		s.RegistryPassword = password
		delete(variables, passwordKey(&s))
	}
	if unknown := without(slices.Sorted(maps.Keys(variables)), s.SecretKeySet()); len(unknown) > 0 {
		return s, fault.Field("secrets", msg.New("Revision %d has no secret variable %s.", p.Target.Number, unknown[0]))
	}
	if missing := without(p.MissingSecrets, secrets); len(missing) > 0 {
		return s, fault.Field("secrets", msg.New("Revision %d needs secret values that the app no longer has. Enter a "+
			"value for: %s.", p.Target.Number, strings.Join(missing, ", ")))
	}
	if len(variables) == 0 {
		return s, nil
	}
	env, err := spec.ParseEnvironment(s.Environment)
	if err != nil {
		return s, err
	}
	for key, value := range variables {
		if env[key], err = json.Marshal(value); err != nil {
			return s, err
		}
	}
	s.Environment, err = json.Marshal(env)
	return s, err
}
