//go:build linux

package setup

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestObtainCertificate_AsksTheCAAndReportsItsResponse(t *testing.T) {
	var runs atomic.Int32
	task := client.TaskStatus{Name: "certificates", Last: &client.TaskRun{Error: "no such DNS record"}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		var response any = task
		if r.Method == http.MethodGet {
			response = []client.TaskStatus{task}
		} else if runs.Add(1) == 1 {
			w.WriteHeader(http.StatusConflict)
			response = map[string]string{"detail": "The task is already running."}
		}
		_ = json.NewEncoder(w).Encode(response)
	}))
	defer server.Close()
	admin, err := client.New(client.Config{URL: server.URL, Token: "token"})
	require.NoError(t, err)
	defer admin.Close()

	require.NoError(t, obtainCertificate(admin, func(context.Context) error { return nil })(t.Context()))
	require.Zero(t, runs.Load(), "the site has a certificate")

	check := obtainCertificate(admin, func(context.Context) error { return errors.New("self-signed") })
	require.EqualError(t, await(t.Context(), "no certificate", check), "no certificate: no such DNS record")
	require.EqualValues(t, 2, runs.Load())
}

func TestVerifyStore_GivesUpOnAStoreThatStaysUnavailable(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(client.StoreStatus{Problems: []string{"wrong key"}})
	}))
	defer server.Close()
	admin, err := client.New(client.Config{URL: server.URL, Token: "token"})
	require.NoError(t, err)
	defer admin.Close()

	check := verifyStore(admin)
	for range storeAttempts - 1 {
		require.NotErrorAs(t, check(t.Context()), new(final))
	}
	err = check(t.Context())
	require.ErrorAs(t, err, new(final))
	require.EqualError(t, err, "wrong key")
}
