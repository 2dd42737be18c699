package state_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

func newEgressFixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.ReleaseA3110a68})
	return f
}

func allowOnly(rules ...string) *egress.Policy { return &egress.Policy{Restricted: true, Allow: rules} }

// policyOf returns the policy in effect, and the project's own settings.
func (f *fixture) policyOf(project string) (text string, own state.ProjectEgress) {
	f.view(func(tx *state.Tx) error {
		policy, err := tx.EgressOf(project)
		require.NoError(f, err)
		text = policy.String()
		own, err = tx.ProjectEgress(project)
		return err
	})
	return text, own
}

func TestEgress_FollowsDefaultUntilOverridden(t *testing.T) {
	f := newEgressFixture(t)
	for i, step := range []struct {
		command state.Command
		changes bool
		want    string
	}{
		{&state.EgressChanged{Project: "p1", Inherit: true}, false, "open"},
		{&state.EgressChanged{Project: "p1", Allow: "a.org"}, false, "open"},
		{&state.SiteNetworkChanged{Egress: allowOnly("a.org")}, true, "a.org"},
		{&state.SiteNetworkChanged{Egress: allowOnly("a.org"), ProtectHosts: new(false)}, false, "a.org"},
		{&state.SiteNetworkChanged{ProtectHosts: new(true)}, true, "a.org"},
		{&state.EgressChanged{Project: "p1", Allow: "a.org"}, false, "a.org"},
		{&state.EgressChanged{Project: "p1", Allow: "b.org"}, true, "a.org, b.org"},
		{&state.SiteNetworkChanged{Egress: allowOnly()}, true, "a.org, b.org"},
		{&state.EgressChanged{Project: "p1", Policy: &egress.Policy{}}, true, "open"},
		{&state.EgressChanged{Project: "p1", Policy: &egress.Policy{}}, false, "open"},
		{&state.EgressChanged{Project: "p1", Inherit: true}, true, "none"},
		{&state.EgressChanged{Project: "p1", Policy: allowOnly()}, true, "none"},
		{&state.SiteNetworkChanged{Egress: &egress.Policy{}}, true, "none"},
	} {
		require.Equal(t, step.changes, f.must(step.command), "step %d", i)
		got, _ := f.policyOf("p1")
		require.Equal(t, step.want, got, "step %d", i)
	}
}

func TestEgressChanged_LockNeedsSuperuser(t *testing.T) {
	f := newEgressFixture(t)
	f.refused(fault.Forbidden, &state.EgressChanged{Project: "p1", Locked: new(true)})
	f.must(&state.EgressChanged{Project: "p1", Policy: allowOnly(), Locked: new(true), Superuser: true})
	for _, c := range []state.EgressChanged{{Inherit: true}, {Policy: &egress.Policy{}}, {Allow: "a.org"},
		{Locked: new(false)}} {
		c.Project = "p1"
		f.refused(fault.Forbidden, &c)
		f.refused(fault.Forbidden, &state.ProjectSavedWithEgress{Changed: &state.ProjectChanged{ID: "p1"}, Egress: c})
	}
	f.must(&state.EgressChanged{Project: "p1", Allow: "a.org", Superuser: true})
	_, own := f.policyOf("p1")
	require.Equal(t, state.ProjectEgress{Policy: allowOnly("a.org"), Locked: true}, own)
}

func TestEgress_RejectsInvalidChanges(t *testing.T) {
	f := newEgressFixture(t)
	lab := state.Project{ID: "lab", Title: "Lab", Type: state.TypeCategory}
	f.must(&state.ProjectCreated{Project: lab, Owner: "u1"})
	f.refused(fault.Invalid, &state.EgressChanged{Project: "lab", Policy: allowOnly()})
	f.refused(fault.NotFound, &state.EgressChanged{Project: "missing", Policy: allowOnly()})
	full := slices.Repeat([]string{"a.org"}, egress.MaxRules)
	for _, p := range []*egress.Policy{{Allow: []string{"a.org"}}, allowOnly(""), allowOnly(append(full, "b.org")...)} {
		f.refused(fault.Invalid, &state.EgressChanged{Project: "p1", Policy: p})
		f.refused(fault.Invalid, &state.SiteNetworkChanged{Egress: p})
	}
	f.must(&state.EgressChanged{Project: "p1", Policy: allowOnly(full...)})
	f.refused(fault.Invalid, &state.EgressChanged{Project: "p1", Allow: "b.org"})
}

func TestEgress_SurvivesSync(t *testing.T) {
	f := newEgressFixture(t)
	sync := func(title string) {
		f.taken(&state.UpstreamTaken{Projects: []state.UpstreamProject{
			{ID: "up", Title: title, Type: state.TypeProject, Owner: "u1", Assignment: "own-up"}}})
	}
	sync("Rats")
	f.must(&state.EgressChanged{Project: "up", Policy: allowOnly(), Locked: new(true), Superuser: true})
	sync("Old rats")
	p, _ := f.project("up")
	require.Equal(t, "Old rats", p.Title)
	_, own := f.policyOf("up")
	require.Equal(t, state.ProjectEgress{Policy: allowOnly(), Locked: true}, own)
}

func TestEgress_IsDeletedWithProject(t *testing.T) {
	f := newEgressFixture(t)
	f.must(&state.EgressChanged{Project: "p1", Policy: allowOnly(), Locked: new(true), Superuser: true})
	f.must(&state.ProjectDeleted{ID: "p1", At: t0})
	_, own := f.policyOf("p1")
	require.Zero(t, own)
}
