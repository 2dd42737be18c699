//go:build e2e

package routes_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/routes"
	"kiosc/manager/client"
)

// tooEarly is part of the response to a request that needs a higher feature level.
const tooEarly = "the new version of Kiosc"

// TestUpgrade_EveryWriteRoute upgrades three managers of the latest release one by one, and sends a valid request to
// every write route at each stage.
func TestUpgrade_EveryWriteRoute(t *testing.T) {
	released, all := testbed.Earlier(t, testbed.LatestRelease), routes.All(t)
	for mode, target := range map[string]bool{"source": false, "target": true} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			writes := slices.DeleteFunc(slices.Clone(all), func(r routes.Route) bool {
				return !r.Writes() || r.Target != target
			})
			s := routes.Start(t, 3, released, target, "KIOSC_STORE="+t.TempDir())
			c := s.Cluster
			level, last := c.Status().FeatureLevel, c.Leader()
			first, second := c.Others(last)[0], c.Others(last)[1]

			upgrade(s, first)
			exercise(t, s, "new follower, old leader", writes, false)
			s.Use(second)
			exercise(t, s, "old follower, old leader", writes, true)

			upgrade(s, second)
			last.Stop()
			leader := c.LeaderOtherThan(last)
			last.Start()
			c.WaitReady()
			s.Use(leader)
			exercise(t, s, "new leader, old follower", writes, false)
			require.Equal(t, level, c.Status().FeatureLevel)

			upgrade(s, last)
			awaitKnownLevel(c)
			postponed := slices.DeleteFunc(writes, func(r routes.Route) bool { return int(r.Level) <= level })
			exercise(t, s, "all new", postponed, false)
			last.RequireReplay()
		})
	}
}

// upgrade restarts a manager with this version, and sends the following requests to it.
func upgrade(s *routes.Site, m *testbed.Manager) {
	m.Stop()
	m.Install("")
	m.Start()
	m.WaitReady()
	s.Cluster.WaitReady()
	s.Use(m)
}

func awaitKnownLevel(c *testbed.Cluster) {
	c.Wait(time.Minute, "the level rises", func() bool { return c.Status().FeatureLevel == int(state.KnownLevel) })
}

// awaitStore waits until a manager has checked the content store.
func awaitStore(m *testbed.Manager) {
	m.WaitWhile(time.Minute, func() string {
		var status client.StoreStatus
		if m.Get("/kioscadmin/api/store", &status); !status.Available {
			return fmt.Sprint("the content store is unavailable: ", status.Problems)
		}
		return ""
	})
}

// exercise requires that each request succeeds, or is postponed if it needs a higher feature level, and that all
// managers are alive and have the same state afterwards.
func exercise(t *testing.T, s *routes.Site, stage string, writes []routes.Route, viaOld bool) {
	t.Logf("%s: %d routes", stage, len(writes))
	level := state.FeatureLevel(s.Cluster.Status().FeatureLevel)
	for _, m := range s.Cluster.Managers() {
		awaitStore(m)
	}
	for _, route := range writes {
		if viaOld && route.Unreleased || route.FollowUp && route.Level > level {
			continue
		}
		got := s.Send(s.Valid(route))
		s.Reset(route, got.OK())
		if route.Level > level && !viaOld {
			assert.Contains(t, got.String(), tooEarly, "%s: %s", stage, route)
		} else if !route.Accepts(got) {
			t.Errorf("%s: %s was not exercised, see samples.go: %s", stage, route, got)
		}
		for _, m := range s.Cluster.Managers() {
			require.True(t, m.Running(), "%s: %s exited after %s", stage, m.Name, route)
		}
	}
	s.Cluster.RequireSameState()
}

// TestUpgrade_LanguageAndBarFrom090 uses the two features that 0.9.0 lacks although it has the same feature level as
// the release that added them.
func TestUpgrade_LanguageAndBarFrom090(t *testing.T) {
	t.Parallel()
	all := routes.All(t)
	s := routes.Start(t, 3, testbed.Earlier(t, testbed.Release090), false)
	c := s.Cluster
	first := c.Others(c.Leader())[0]
	each := func(check func(routes.Route, routes.Field, routes.Response)) {
		sent := make(map[string]bool)
		for _, route := range all {
			related := strings.HasPrefix(route.Path, "/container") || route.Path == "/account/language"
			if !route.Writes() || !related || route.FollowUp && route.Level > 0 {
				continue
			}
			request := s.Valid(route)
			for _, field := range request.Fields {
				if value := map[string]string{"language": "de", "bar": "true"}[field.Name]; value != "" {
					check(route, field, s.Send(request.With(field, value)))
					sent[field.Name] = true
				}
			}
			s.Reset(route, false)
		}
		require.Len(t, sent, 2)
		c.RequireSameState()
	}

	upgrade(s, first)
	each(func(route routes.Route, field routes.Field, got routes.Response) {
		assert.Equal(t, http.StatusServiceUnavailable, got.Status, route.String())
		assert.Contains(t, got.String(), tooEarly, route.String())
		assert.True(t, route.REST() || strings.Contains(got.Body, `name="`+field.Name+`"`), "%s keeps the form", route)
	})
	for _, m := range c.Others(first) {
		upgrade(s, m)
	}
	awaitKnownLevel(c)
	each(func(route routes.Route, _ routes.Field, got routes.Response) {
		assert.True(t, got.OK(), "%s: %s", route, got)
	})
}
