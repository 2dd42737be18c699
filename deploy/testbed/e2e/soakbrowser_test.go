//go:build e2e && soak

package e2e_test

import "testing"

func TestSoakBrowserIsolation_Firefox(t *testing.T) {
	probeSetups(t, func(browser, _ string) bool { return browser == "Firefox" })
}
