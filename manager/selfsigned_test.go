package manager_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestAManagersOwnCertificate is kept over starts, until it doesn't fit the site's address any more.
func TestAManagersOwnCertificate(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap, cfg.Web.SelfSigned = true, true
	file := filepath.Join(cfg.DataDir, "web.crt")
	certificate := func() []byte {
		t.Helper()
		n := start(t, cfg)
		pem, err := os.ReadFile(file)
		require.NoError(t, err)
		roots := x509.NewCertPool()
		require.True(t, roots.AppendCertsFromPEM(pem))
		client := http.Client{
			Timeout:   soon,
			Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}},
		}
		answer, err := client.Get(n.m.URL() + "/healthz")
		require.NoError(t, err)
		answer.Body.Close()
		require.Equal(t, http.StatusOK, answer.StatusCode)
		require.NoError(t, n.end())
		return pem
	}
	first := certificate()
	require.Equal(t, first, certificate())

	info, err := os.Stat(filepath.Join(cfg.DataDir, "web.key"))
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
	require.NoError(t, os.Remove(filepath.Join(cfg.DataDir, "web.key")))
	second := certificate()
	require.NotEqual(t, first, second)

	cfg.Web.Site, err = url.Parse("https://kiosc.example.org")
	require.NoError(t, err)
	n := start(t, cfg)
	conn, err := tls.Dial("tcp", n.m.Addr(), &tls.Config{InsecureSkipVerify: true, ServerName: "kiosc.example.org"})
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.ConnectionState().PeerCertificates[0].VerifyHostname("kiosc.example.org"))
	require.Contains(t, n.checks("failed"), "tls-self-signed")
	require.Contains(t, n.checks("ok"), "tls")
}
