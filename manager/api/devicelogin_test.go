package api_test

import (
	"net/http"
	"path"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/people"
)

// startDevice returns the sealed request of the approval URL, and the device code.
func (s *site) startDevice() (request, code string) {
	started, err := s.clientWith("").StartDeviceLogin(s.T.Context(),
		client.DeviceLoginInput{Device: "laptop", Scope: "read", TTL: 3600})
	require.NoError(s.T, err)
	return path.Base(started.VerificationURL), started.DeviceCode
}

func (s *site) pollDevice(code string) (client.DeviceLoginResult, error) {
	return s.clientWith("").PollDeviceLogin(s.T.Context(), client.DevicePollInput{DeviceCode: code})
}

func (s *site) decideDevice(user, request string, approve bool) error {
	a, err := s.Service.People.BySession(s.Sessions[user])
	if err != nil {
		return err
	}
	return s.Service.People.DecideDeviceLogin(s.T.Context(), a, request, approve)
}

func TestDeviceLogin_AnonymousRequestsStoreNothing(t *testing.T) {
	s := newSite(t)
	before := s.Store().AppliedIndex()
	request, code := s.startDevice()
	got, err := s.pollDevice(code)
	require.NoError(t, err)
	require.Zero(t, got)
	for _, wrong := range []string{request, code[:len(code)-4], "?"} {
		_, err = s.pollDevice(wrong)
		requireRejected(t, http.StatusNotFound, err)
	}
	for body, status := range map[string]int{`{}`: 200, `{"ttl":-1}`: 400, `{"scope":"root"}`: 400} {
		response := s.with().send("POST", "/api/auth/device/start", body)
		require.Equal(t, status, response.status, body)
		require.Empty(t, response.header.Get(client.VersionHeader))
	}
	require.Equal(t, before, s.Store().AppliedIndex())
}

func TestDeviceLogin_ApprovedOnce(t *testing.T) {
	s := newSite(t)
	request, code := s.startDevice()
	var approvals atomic.Int32
	each(t, 8, func(int) error {
		err := s.decideDevice("guest", request, true)
		if fault.CodeOf(err) == fault.Conflict {
			return nil
		}
		approvals.Add(1)
		return err
	})
	require.EqualValues(t, 1, approvals.Load())
	got, err := s.pollDevice(code)
	require.NoError(t, err)
	a, err := s.Service.People.ByToken(got.Token)
	require.NoError(t, err)
	require.Equal(t, "guest", a.User.Name)
	require.Equal(t, state.ScopeRead, a.Scope)
	require.WithinDuration(t, time.Now().Add(time.Hour), a.TokenExpiry, 10*time.Minute)

	require.NoError(t, s.clientWith(got.Token).Logout(t.Context()))
	require.ErrorIs(t, s.decideDevice("guest", request, true), state.ErrDeviceLoginOver, "a revoked token stays revoked")
}

func TestDeviceLogin_DenialIsFinal(t *testing.T) {
	s := newSite(t)
	request, code := s.startDevice()
	require.NoError(t, s.decideDevice("guest", request, false))
	require.ErrorIs(t, s.decideDevice("owner", request, true), state.ErrDeviceLoginOver)
	_, err := s.pollDevice(code)
	requireRejected(t, http.StatusForbidden, err)
}

func TestDeviceLogin_Expires(t *testing.T) {
	s := newSite(t)
	var codes people.DeviceCodes
	var err error
	synctest.Test(t, func(*testing.T) { // its clock starts in the year 2000
		codes, err = s.Service.People.StartDeviceLogin(people.TokenInput{}, "192.0.2.1")
	})
	require.NoError(t, err)
	require.ErrorIs(t, s.decideDevice("guest", codes.Request, true), state.ErrDeviceLoginOver)
	_, err = s.pollDevice(codes.DeviceCode)
	requireRejected(t, http.StatusConflict, err)
}

func TestDeviceLogin_StaysPendingIfApprovalFails(t *testing.T) {
	s := newSite(t)
	request, code := s.startDevice()
	byToken, err := s.Service.People.ByToken(s.token["root"])
	require.NoError(t, err)
	require.Equal(t, fault.Forbidden,
		fault.CodeOf(s.Service.People.DecideDeviceLogin(t.Context(), byToken, request, true)))
	for range 199 {
		s.Token(s.Users["guest"], state.ScopeRead, "")
	}
	require.Equal(t, fault.TooMany, fault.CodeOf(s.decideDevice("guest", request, true)))
	got, err := s.pollDevice(code)
	require.NoError(t, err)
	require.False(t, got.Approved)
}
