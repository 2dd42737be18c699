package acme_test

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/managertest"
	"kiosc/manager/web/acme"
)

const siteName = "kiosc.test"

// site is a manager's state with the key that opens it.
type site struct {
	*managertest.Node
	keys *pki.Keyring
}

func newSite(t *testing.T) *site {
	n := managertest.NewNode(t)
	n.Do(&state.FeatureLevelReached{Level: state.KnownLevel})
	key := make(pki.Key, 32)
	rand.Read(key)
	return &site{n, pki.NewKeyring(pki.Keys{key})}
}

// open is what each manager, and each start of one, has.
func (s *site) open(settings acme.Settings, names ...string) *acme.Manager {
	return acme.New(acme.Config{
		Settings: settings,
		Names:    append([]string{siteName}, names...),
		Node:     s.Node.Node,
		Keys:     s.keys,
		Logger:   slog.New(slog.DiscardHandler),
	})
}

func (s *site) refused(c *acme.Manager, atOnce bool, why string) {
	s.T.Helper()
	_, err := c.Renew(context.Background(), atOnce)
	require.ErrorContains(s.T, err, why)
}

// TestACAThatIsAskedTooOftenIsLeftAlone also by another leader and after a start.
func TestACAThatIsAskedTooOftenIsLeftAlone(t *testing.T) {
	var asked atomic.Int32
	ca := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		w.Header().Set("Retry-After", "7200")
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusTooManyRequests)
		fmt.Fprint(w, `{"type":"urn:ietf:params:acme:error:rateLimited","detail":"Five is enough.","status":429}`)
	}))
	defer ca.Close()
	roots := x509.NewCertPool()
	roots.AddCert(ca.Certificate())
	settings := acme.Settings{Directory: ca.URL, Roots: roots}
	s := newSite(t)

	c := s.open(settings)
	s.refused(c, false, "A certificate for kiosc.test could not be obtained: Five is enough. Kiosc will retry after ")
	require.EqualValues(t, 1, asked.Load())
	s.refused(c, false, "Five is enough.")
	c = s.open(settings)
	s.refused(c, false, "Five is enough.")
	require.EqualValues(t, 1, asked.Load())
	require.Len(t, c.Warnings(time.Now()), 1)
	require.Contains(t, c.Warnings(time.Now())[0].String(), "No TLS certificate has been issued for kiosc.test yet")
	s.refused(c, true, "Five is enough.")
	require.EqualValues(t, 2, asked.Load(), "somebody wants it")

	// Another CA hasn't refused anything yet.
	settings.Directory += "/other"
	s.refused(s.open(settings), false, "Five is enough.")
	require.EqualValues(t, 3, asked.Load())
}

// TestADamagedSecretIsReplaced, or no certificate could ever be had again.
func TestADamagedSecretIsReplaced(t *testing.T) {
	s := newSite(t)
	sealed, err := s.keys.Seal([]byte("x"), "another place")
	require.NoError(t, err)
	s.Do(&state.ManagerSecretSet{Name: "certificates", Sealed: sealed})
	c := s.open(acme.Settings{Directory: "https://127.0.0.1:1/"})
	s.refused(c, false, "connection refused")
	s.refused(c, false, "Kiosc will retry after ")
}

func TestRenew_HonorsRetryAfterOf503(t *testing.T) {
	until := time.Now().UTC().Add(3 * time.Hour).Truncate(time.Minute).Add(30 * time.Second)
	var asked atomic.Int32
	ca := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		w.Header().Set("Retry-After", until.Format(http.TimeFormat))
		http.Error(w, "maintenance", http.StatusServiceUnavailable)
	}))
	defer ca.Close()
	s := newSite(t)
	s.refused(s.open(acme.Settings{Directory: ca.URL}), false, "retry after "+until.Format("2006-01-02 15:04"))
	require.EqualValues(t, 1, asked.Load())
}
