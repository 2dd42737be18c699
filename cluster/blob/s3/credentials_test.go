package s3_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob/s3"
)

// recordingStore accepts all requests and delivers their headers.
func recordingStore(t *testing.T) (string, <-chan http.Header) {
	headers := make(chan http.Header, 10)
	store := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		headers <- r.Header
	}))
	t.Cleanup(store.Close)
	return store.URL, headers
}

// withRole returns a client whose metadata service is a mock on loopback.
func withRole(t *testing.T, store string, metadata http.Handler) *s3.Client {
	for _, name := range []string{"WEB_IDENTITY_TOKEN_FILE", "CONTAINER_CREDENTIALS_RELATIVE_URI",
		"CONTAINER_CREDENTIALS_FULL_URI", "CONTAINER_AUTHORIZATION_TOKEN", "CONTAINER_AUTHORIZATION_TOKEN_FILE"} {
		t.Setenv("AWS_"+name, "") // the library must not use the test machine's identity
	}
	mock := httptest.NewServer(metadata)
	t.Cleanup(mock.Close)
	b, err := s3.New("s3://backups", s3.Config{Endpoint: store, Region: "here", RoleEndpoint: mock.URL + "/"})
	require.NoError(t, err)
	return b
}

func TestPut_SendsChecksumAndSessionToken(t *testing.T) {
	store, headers := recordingStore(t)
	require.NoError(t, put(t, s3.Config{Endpoint: store, SessionToken: "temporary"}))
	got := <-headers
	require.Equal(t, "mgNkuembtIDdJeHwKEyFVQ==", got.Get("Content-MD5"))
	require.Equal(t, "temporary", got.Get("X-Amz-Security-Token"))
}

func TestRole_RenewsExpiredCredentials(t *testing.T) {
	const roles = "GET /latest/meta-data/iam/security-credentials/"
	var generation atomic.Int64 // the credentials of generation 0 have expired
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /latest/api/token", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "v2") })
	mux.HandleFunc(roles, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "backups") })
	mux.HandleFunc(roles+"backups", func(w http.ResponseWriter, _ *http.Request) {
		n := generation.Load()
		fmt.Fprintf(w, `{"Code": "Success", "AccessKeyId": "key%d", "SecretAccessKey": "s", "Token": "token%d",
			"Expiration": %q}`, n, n, time.Now().Add(time.Duration(2*n-1)*time.Hour).Format(time.RFC3339))
	})
	store, headers := recordingStore(t)
	b := withRole(t, store, mux)
	for _, want := range []string{"0", "1", "1"} {
		require.NoError(t, upload(t, b))
		got := <-headers
		require.Contains(t, got.Get("Authorization"), "Credential=key"+want+"/")
		require.Equal(t, "token"+want, got.Get("X-Amz-Security-Token"))
		generation.Add(1)
	}
}

func TestRole_FailureContactsNoOtherHost(t *testing.T) {
	store, headers := recordingStore(t)
	for _, metadata := range []http.Handler{http.NotFoundHandler(), http.RedirectHandler(store, http.StatusFound)} {
		require.ErrorContains(t, upload(t, withRole(t, store, metadata)), "provided no S3 credentials")
		require.Empty(t, headers)
	}
}
