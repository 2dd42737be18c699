package versions_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/managertest"
	"kiosc/manager/service/versions"
)

func (s *site) begin(user, name string) versions.Publishing {
	s.T.Helper()
	p, err := s.StartPublish(s.T.Context(), s.as(user), s.app, versions.Input{Name: name})
	require.NoError(s.T, err)
	return p
}

func (s *site) cancel(p versions.Publishing) {
	s.T.Helper()
	status, err := s.Site.Node.Operations.Get(s.T.Context(), p.ID)
	require.NoError(s.T, err)
	require.NoError(s.T, s.Site.Node.Operations.Cancel(s.T.Context(), &status, "owner"))
}

// outcomes returns the status of each publishing in the timeline.
func (s *site) outcomes() (list []state.EventStatus) {
	s.View(func(tx *state.Tx) error {
		return tx.EventsFrom(0, func(e *state.Event) bool {
			if e.Name == "publish_version" {
				list = append(list, e.Status)
			}
			return true
		})
	})
	return list
}

func TestPublish_OutlivesItsRequestUnlessCanceled(t *testing.T) {
	t.Parallel()
	for name, level := range map[string]state.FeatureLevel{"level 7": state.Level7, "level 6": state.Level7 - 1} {
		t.Run(name, func(t *testing.T) {
			s := newSiteAt(t, level)
			began, resume := s.hosts.HoldExports()
			canceled := s.begin("contributor", "v1")
			<-began
			s.cancel(canceled)
			_, err := canceled.Wait(t.Context(), nil)
			require.EqualError(t, err, "Publishing was canceled, so nothing was published.")

			p := s.begin("contributor", "v1")
			<-began
			ctx, disconnect := context.WithCancel(t.Context())
			_, err = p.Wait(ctx, func(now versions.Progress) {
				require.Equal(t, "Copying the volume data", now.Step.String())
				disconnect()
			})
			require.ErrorIs(t, err, context.Canceled)
			require.Equal(t, p.ID, s.begin("contributor", "v1").ID, "a repeated request joins")
			_, err = s.StartPublish(t.Context(), s.as("owner"), s.app, versions.Input{Name: "V1"})
			require.Equal(t, fault.Invalid, fault.CodeOf(err))

			resume()
			v, err := p.Wait(t.Context(), nil)
			require.NoError(t, err)
			require.Equal(t, p.ID, v.ID)
			require.Equal(t, []state.EventStatus{state.EventCancel, state.EventOK}, s.outcomes())
		})
	}
}

func TestPublish_ResumesWithTheRequestedRevision(t *testing.T) {
	s := newSite(t)
	began, resume := s.hosts.HoldExports()
	p := s.begin("contributor", "v1")
	<-began
	s.StopOperations()
	resume()
	status, err := s.Site.Node.Operations.Get(t.Context(), p.ID)
	require.NoError(t, err)
	require.True(t, status.Active())
	require.Less(t, len(status.Input), 128, "the input has no settings or secrets")
	s.Edit(s.app, func(def *spec.Spec) { def.Command = "never ran" })

	s.Do(&state.NodeRegistered{Node: state.Node{ID: managertest.Host, Name: "docker-1", Role: state.AgentNode,
		Version: "test"}})
	s.unreachable.Store(true)
	s.RunOperations()
	require.Eventually(t, func() bool {
		status, err := s.Site.Node.Operations.Get(t.Context(), p.ID)
		return err == nil && status.Progress.Step == versions.FirstStep
	}, managertest.Patience, time.Millisecond, "it waits for the agent")
	s.unreachable.Store(false)
	v, err := p.Wait(t.Context(), nil)
	require.NoError(t, err)
	require.EqualValues(t, 1, v.Revision)
	require.Equal(t, []state.EventStatus{state.EventOK}, s.outcomes())
}

func TestPublish_AuthorizesAgainBeforeTheCommit(t *testing.T) {
	s := newSite(t)
	before := s.stored()
	began, resume := s.hosts.HoldExports()
	p := s.begin("contributor", "v1")
	<-began
	s.Do(&state.UserChanged{ID: s.Users["contributor"], Active: new(false)})
	resume()
	_, err := p.Wait(t.Context(), nil)
	require.Equal(t, fault.Forbidden, fault.CodeOf(err))
	require.Equal(t, before, s.stored())
	require.Equal(t, []state.EventStatus{state.EventFailed}, s.outcomes())
}

func TestPublish_OneUserCannotHoldEverySlot(t *testing.T) {
	s := newSite(t)
	s.hosts.HoldExports()
	count := func(queued bool) (n int) {
		list, _ := s.Site.Node.Operations.List(t.Context(), false)
		for _, op := range list {
			if op.Progress.Queued == queued && op.Progress.Step != "" {
				n++
			}
		}
		return n
	}
	for i := range 12 {
		s.begin("contributor", fmt.Sprint("v", i))
	}
	require.Eventually(t, func() bool { return count(false) == 4 && count(true) == 8 }, managertest.Patience,
		time.Millisecond)
	s.begin("owner", "other")
	require.Eventually(t, func() bool { return count(false) == 5 }, managertest.Patience, time.Millisecond)
}
