//go:build e2e

package acme_test

import (
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	xacme "golang.org/x/crypto/acme"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/deploy/testbed"
	"kiosc/manager/web/acme"
	"kiosc/proxy"
)

// shows has a manager's port show its certificates until the end of the test, and returns where.
func shows(t *testing.T, c *acme.Manager) (port int) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	config := &tls.Config{GetCertificate: c.Get, NextProtos: []string{"http/1.1", proxy.ChallengeProtocol}}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			conn.SetDeadline(time.Now().Add(time.Minute))
			tls.Server(conn, config).Handshake()
			conn.Close()
		}
	}()
	t.Cleanup(func() { ln.Close(); <-done })
	return ln.Addr().(*net.TCPAddr).Port
}

// shown is what a browser is shown, which would trust it.
func shown(t *testing.T, ca *testbed.Pebble, port int, name string) *x509.Certificate {
	t.Helper()
	got, err := ca.Shown(net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), name)
	require.NoError(t, err)
	return got
}

func settingsOf(t *testing.T, ca *testbed.Pebble) acme.Settings {
	pem, err := os.ReadFile(ca.CAFile)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(pem))
	return acme.Settings{Directory: ca.Directory, Roots: roots, Terms: true, Email: "kiosc@example.com"}
}

// orders are how many certificates the CA was asked for.
func orders(ca *testbed.Pebble) int { return strings.Count(ca.Output(), "Added order ") }

// TestWithPebble gets certificates from a real CA, which asks another manager than the one that has asked it.
func TestWithPebble(t *testing.T) {
	s := newSite(t)
	port := shows(t, s.open(acme.Settings{}))
	key := []byte("a key of the operator's, 32 bytes")
	ca := testbed.StartPebble(t, testbed.PebbleOptions{
		Host:     "127.0.0.1",
		TLSPort:  port,
		Life:     6 * time.Second,
		Accounts: map[string]string{"kid-1": base64.RawURLEncoding.EncodeToString(key)},
	})
	settings := settingsOf(t, ca)

	settings.Terms = false
	s.refused(s.open(settings), true, "set KIOSC_ACME_ACCEPT_TERMS")
	settings.Terms = true
	s.refused(s.open(settings), true, "set KIOSC_ACME_EAB_KEY_ID")
	settings.KeyID, settings.MACKey = "kid-1", key
	ca.Lead(siteName, "127.0.0.9") // where nobody answers
	s.refused(s.open(settings), true, "Failed to connect to 127.0.0.9")
	require.Equal(t, 1, orders(ca))

	ca.Lead(siteName, "127.0.0.1")
	c := s.open(settings)
	s.refused(c, false, "Failed to connect to 127.0.0.9")
	require.Equal(t, 1, orders(ca), "it is left alone")
	_, err := c.Renew(context.Background(), true)
	require.NoError(t, err)
	first := shown(t, ca, port, siteName)
	require.Equal(t, first.NotAfter, c.Ends())
	require.Equal(t, 2, orders(ca))

	// The next one comes in time.
	require.Eventually(t, func() bool {
		_, err := c.Renew(context.Background(), false)
		require.NoError(t, err)
		return c.Ends().After(first.NotAfter)
	}, time.Minute, 100*time.Millisecond)
	require.NotEqual(t, first.SerialNumber, shown(t, ca, port, siteName).SerialNumber)

	// What the old cluster key has sealed may be known to others.
	old, next := s.keys.Keys()[0], pki.NextKey()
	s.Do(&state.RotationStarted{Rotation: state.Rotation{ID: "r", Of: state.RotateKey, OtherKey: next.Number()}})
	s.Do(&state.RotationAdvanced{ID: "r", From: state.Spreading})
	s.keys.Replace(pki.Keys{next, old})
	before := shown(t, ca, port, siteName)
	_, err = c.Renew(context.Background(), false)
	require.NoError(t, err)
	require.NotEqual(t, before.PublicKey, shown(t, ca, port, siteName).PublicKey)

	// A hook gets a certificate for all hosts of a domain.
	settings.Hook = ca.Hook
	_, err = s.open(settings, "*.apps.kiosc.test").Renew(context.Background(), false)
	require.NoError(t, err)
	require.Equal(t, []string{"*.apps.kiosc.test"}, shown(t, ca, port, "1.apps.kiosc.test").DNSNames)
	settings.Hook = "/bin/false"
	s.refused(s.open(settings, "*.more.test"), false, "/bin/false present _acme-challenge.more.test.: exit status 1")
}

func TestRenew_ProfileAndRevocation(t *testing.T) {
	const sixDays = 6 * 24 * time.Hour
	s := newSite(t)
	port := shows(t, s.open(acme.Settings{}))
	ca := testbed.StartPebble(t, testbed.PebbleOptions{
		Host:     "127.0.0.1",
		TLSPort:  port,
		Profiles: map[string]time.Duration{"shortlived": sixDays},
	})
	settings := settingsOf(t, ca)
	renew := func(c *acme.Manager, atOnce bool) *x509.Certificate {
		t.Helper()
		_, err := c.Renew(t.Context(), atOnce)
		require.NoError(t, err)
		return shown(t, ca, port, siteName)
	}
	settings.Profile = "shortlifed"
	s.refused(s.open(settings), true, "shortlived")
	settings.Profile = "default"
	renew(s.open(settings), true)
	settings.Profile = "shortlived"
	c := s.open(settings)
	first := renew(c, false)
	require.WithinDuration(t, first.NotBefore.Add(sixDays), first.NotAfter, time.Minute)
	require.Equal(t, first, renew(c, true), "the suggested window is in the future")

	served, err := c.Get(&tls.ClientHelloInfo{ServerName: siteName})
	require.NoError(t, err)
	revoker := xacme.Client{
		Key:          served.PrivateKey.(crypto.Signer),
		DirectoryURL: ca.Directory,
		HTTPClient:   &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: settings.Roots}}},
	}
	require.NoError(t, revoker.RevokeCert(t.Context(), revoker.Key, first.Raw, xacme.CRLReasonKeyCompromise))
	require.Equal(t, first, renew(c, false), "the CA is not polled before its Retry-After")
	second := renew(s.open(settings), false)
	require.NotEqual(t, first.PublicKey, second.PublicKey)
	require.Equal(t, second, renew(c, true))

	settings.Roots = x509.NewCertPool()
	require.Equal(t, second, renew(s.open(settings), true), "renewal information is optional")
}
