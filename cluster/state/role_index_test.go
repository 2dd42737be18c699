package state

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

// userIndexes compares the queries that start from a user with scans.
func (in invariants) userIndexes() {
	tx, built := in.tx, in.tx.FeatureLevel() >= ReleaseA3110a68
	projects := recordsOf[Project](in, tx, bucketProjects)
	indexed(in, bucketRolesOf, recordsOf[RoleAssignment](in, tx, bucketRoles),
		func(r RoleAssignment) []byte { return keyIf(built, r.User, r.Project) })
	indexed(in, bucketPublicProjects, projects,
		func(p Project) []byte { return keyIf(built && p.PublicAccess != "", p.ID) })
	indexed(in, bucketVolumesOf, slices.CompactFunc(tx.scanVolumeIndex(), slices.Equal),
		func(k []byte) []byte { return keyIf(built, string(k)) })
	volumes := append(tx.suffixes(bucketVolumes, nil), tx.suffixes(bucketSnapshotRepositories, nil)...)
	for _, user := range tx.suffixes(bucketUsers, nil) {
		want, contributes := make(map[string]Role), false
		for _, p := range projects {
			role, err := tx.RoleOf(p.ID, user)
			require.NoError(in, err)
			want[p.ID], contributes = role, contributes || role.Rank() <= Contributor.Rank()
		}
		maps.DeleteFunc(want, func(_ string, role Role) bool { return role == "" })
		got, err := tx.EffectiveRoles(user)
		require.NoError(in, err)
		require.True(in, maps.Equal(want, got), "the roles of %s are %v, not %v", user, want, got)
		has, err := tx.HasRoleAnywhere(user, Contributor)
		require.NoError(in, err)
		require.Equal(in, contributes, has, user)
		for _, record := range volumes {
			if parts := strings.Split(record, "\x00"); strings.Contains(parts[1], user) {
				require.Contains(in, tx.ProjectsWithVolumesOf(user), parts[0])
			}
		}
	}
}

// summaries compares the caches, which earlier checks have filled, with the records.
func (in invariants) summaries() {
	uncached := &Tx{kv: in.tx.kv}
	for _, list := range []func(*Tx) (any, error){
		func(tx *Tx) (any, error) { return tx.ProjectSummaries() },
		func(tx *Tx) (any, error) { return tx.ContainerSummaries() },
		func(tx *Tx) (any, error) { return tx.TemplateSummaries() },
		func(tx *Tx) (any, error) {
			all, active, err := tx.UserSummaries()
			return [][]*User{all, active}, err
		},
	} {
		want, err := list(uncached)
		require.NoError(in, err)
		got, err := list(in.tx)
		require.NoError(in, err)
		require.Equal(in, want, got)
	}
}

// The sequences of TestApply_RandomSequences_Whole, which check the same invariants, rarely build deep trees.
func TestUserIndexes_MatchScansAcrossUpgradeAndRestore(t *testing.T) {
	const steps = 300
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			g, r, restored := newGenerator(t, seed), newReplica(t), newReplica(t)
			id := func(kind string, n int) string {
				return uuid.NewSHA1(uuid.Nil, fmt.Append(nil, kind, g.IntN(n))).String()
			}
			r.apply(mustEncode(t, &FeatureLevelReached{Level: 4}))
			for step := range steps {
				user, project, category := id("user", 6), id("project", 10), id("category", 6)
				place, parent := oneOf(g, project, category), oneOf(g, "", id("category", 6), id("category", 6))
				c := oneOf[Command](g,
					&UserCreated{User: User{ID: user, Name: user, Active: true}},
					&ProjectCreated{Owner: user,
						Project: Project{ID: category, Title: category, Type: TypeCategory, Parent: parent}},
					&ProjectCreated{Owner: user,
						Project: Project{ID: project, Title: project, Type: TypeProject, Parent: parent}},
					&ProjectChanged{ID: place, Parent: &parent},
					&ProjectChanged{ID: project, PublicAccess: new(oneOf(g, "", Guest, Viewer))},
					&RoleAssigned{Project: place, User: user, Role: oneOf(g, Roles...)},
					&RoleAssigned{Project: category, User: user, Role: oneOf(g, Roles...)},
					&OwnershipTransferred{Project: place, NewOwner: user, OldOwnerRole: oneOf(g, "", Guest)},
					oneOf[Command](g, &RoleRemoved{Project: place, User: user}, &ProjectDeleted{ID: place}))
				if step == steps/2 {
					c = &FeatureLevelReached{Level: KnownLevel}
				}
				r.apply(mustEncode(t, c))
				check := func(tx *Tx) {
					invariants{t, tx}.userIndexes()
					invariants{t, tx}.summaries()
				}
				r.view(check)
				if step%60 == 0 {
					restored.restoreFrom(r)
					restored.view(check)
				}
			}
			r.view(func(tx *Tx) { require.Greater(t, len(tx.suffixes(bucketRolesOf, nil)), 10) })
		})
	}
}
