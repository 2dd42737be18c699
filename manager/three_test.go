package manager_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager"
	"kiosc/manager/service/people"
	"kiosc/manager/service/site"
)

// turn is a test that finds three managers that vote, and leaves them so unless it is the last of its cluster. What
// others have made there must not matter to it.
type turn struct {
	name string
	test func(t *testing.T, all []*node)
}

// inTurn runs tests on one cluster, of which making a new one for each would take most of the time.
func inTurn(t *testing.T, all []*node, tests []turn) {
	t.Helper()
	for _, one := range tests {
		t.Run(one.name, func(t *testing.T) {
			own := make([]*node, len(all))
			for i, n := range all {
				n := *n
				n.TB = t // so that failures and ends are this test's
				own[i] = &n
			}
			one.test(t, own)
		})
	}
}

// TestThreeManagers_ServePeople is not parallel, because its 200 concurrent writes need the CPU to meet their deadline.
func TestThreeManagers_ServePeople(t *testing.T) {
	p := provider(t)
	all := three(t, withAppHosts, withOpenID(p, people.GroupRules{}), withMetrics, differentSettings, actionDelay)
	inTurn(t, all, []turn{
		{"any manager has the leader run a task", anyManagerRunsTasks},
		{"an OpenID login goes on at another manager", func(t *testing.T, all []*node) {
			anOpenIDLoginGoesOn(t, all, p)
		}},
		{"an app's own host on any manager", anAppsOwnHost},
		{"a quota holds against starts at once through all managers", aQuotaHolds},
		{"of people who act at once through different managers one wins", ofActionsAtOnceOneWins},
		{"different settings are named", differentSettingsAreNamed},
	})
}

func TestThreeManagers_FollowTheirHosts(t *testing.T) {
	t.Parallel()
	inTurn(t, three(t), []turn{
		{"agents ask for their containers only", agentsAskForTheirContainersOnly},
		{"votes are taken and given", votesAreTakenAndGiven},
		{"a copy at a manager that the agent has no session with", aCopyWhereTheAgentHasNoSession},
	})
}

// TestTheNextLeader_GoesOn has the leader end during the upload of a file that is as large as it may be, between its
// word to remove a Docker container and the deed, and with figures that nobody else has.
func TestTheNextLeader_GoesOn(t *testing.T) {
	t.Parallel()
	all := three(t, func(cfg *manager.Config) { cfg.UsageInterval = time.Second })
	token, project := all[0].token(), all[0].demo()
	anew := figuresComeFromTheLeader(t, all, token)
	uploads(t, all, token, project)
	last, others := leader(all)
	removed := orphanToRemove(t, last, token)

	was, ended := last.id(), make(chan time.Time, 1)
	late, err := others[0].upload(token, project, "late", contentOf(7, severalChunks), func() {
		ended <- time.Now()
		last.end()
	})
	require.NoError(t, err, "the death of a leader is a delay")
	require.NoError(t, last.end())
	got, err := others[0].serve(token, late)
	require.NoError(t, err)
	require.True(t, bytes.Equal(contentOf(7, severalChunks), got))

	others[0].wait("another leads", func(s site.ClusterStatus) bool {
		return s.Quorum && s.Leader != "" && s.Leader != was
	})
	anew(others, <-ended)
	next, _ := leader(others)
	removed(next)
}
