//go:build e2e

package e2e_test

import (
	"crypto/x509"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestCertificates_OfACA turns ACME on at a site with three managers. The CA asks a manager that hasn't asked it, and
// the leader dies in between.
func TestCertificates_OfACA(t *testing.T) {
	t.Parallel()
	const site, app = "kiosc.test", "0123abcd00004000800000000000beef.apps.kiosc.test"
	c := testbed.StartCluster(t, testbed.Options{Managers: 3})
	ca := testbed.StartPebble(t, testbed.PebbleOptions{
		Host:     c.Machines.IP(testbed.Root),
		HTTPPort: 80,
		TLSPort:  1, // nobody answers there
		Life:     20 * time.Second,
		Env:      []string{"PEBBLE_VA_NOSLEEP=", "PEBBLE_VA_SLEEPTIME=4"},
	})
	restart := func(more ...string) {
		for _, m := range c.Managers() {
			m.Stop()
		}
		for _, m := range c.Managers() {
			m.TLS = true
			m.StartWith(more...)
		}
		c.TLS = true
		c.WaitReady()
	}
	restart("--url", "https://"+site, "--http-listen", "0.0.0.0:80", "--acme-directory", ca.Directory, "--acme-ca-file",
		ca.CAFile, "--acme-accept-terms", "--task-schedule", "certificates=off")
	// shown waits until all managers show the same good certificate, other than an old one.
	shown := func(name string, old *x509.Certificate) (now *x509.Certificate) {
		t.Helper()
		c.WaitWhile(2*moment, func() string {
			now = nil
			for _, m := range c.Managers() {
				got, err := ca.Shown(m.Addr, name)
				switch {
				case err != nil:
					return m.Name + ": " + err.Error()
				case old != nil && got.Equal(old), now != nil && !got.Equal(now):
					return m.Name + " shows an old one"
				}
				now = got
			}
			return ""
		})
		return now
	}
	count := func(text string) int { return strings.Count(ca.Output(), text) }

	leader := c.Leader()
	stay := c.Others(leader)
	c.Wait(moment, "the leader warns", func() bool {
		return strings.Contains(stay[0].CLI("cluster", "status"), "No TLS certificate has been issued for "+site+" yet")
	})
	ca.Lead(site, c.Machines.IP(stay[0].Name))
	go leader.Try(moment, http.MethodPost, "/kioscadmin/api/tasks/run/certificates", nil)
	c.Wait(moment, "the CA asks", func() bool { return count("Pulled a task") > 0 })
	leader.Kill()
	c.LeaderOtherThan(leader)
	c.Wait(moment, "the next leader goes on", func() bool {
		status, _, err := stay[0].Try(moment, http.MethodPost, "/kioscadmin/api/tasks/run/certificates", nil)
		return err == nil && status == http.StatusOK && count("Issued certificate") > 0
	})
	leader.Start()
	c.WaitReady()
	first := shown(site, nil)
	require.Equal(t, 1, count("Added order "), "nothing was asked for twice")

	const apps = "kiosc-apps.test"
	restart("--app-origin-url", "https://"+apps, "--acme-dns-hook", ca.Hook, "--task-schedule", "certificates=1s")
	require.Equal(t, []string{apps}, shown(apps, nil).DNSNames)

	// With a hook, apps' hosts have one, too. The site's is renewed in time, also after the key was replaced that opens
	// what the managers keep.
	restart("--app-domain", "apps.kiosc.test")
	require.Equal(t, []string{"*.apps.kiosc.test"}, shown(app, nil).DNSNames)
	second := shown(site, first)
	c.CLI("cluster", "rotate-key")
	shown(site, second)
}
