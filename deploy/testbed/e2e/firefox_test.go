//go:build e2e

package e2e_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed/quiet"
)

var firefoxNetwork = sync.OnceValues(quiet.NewNamespace)

// openInFirefox shows a URL in a new profile until the test ends. Nothing controls the browser, so the page must report
// its own results.
func openInFirefox(t *testing.T, url string) {
	network, err := firefoxNetwork()
	require.NoError(t, err)
	var prefs strings.Builder
	for name, value := range map[string]any{
		"network.proxy.type":                                      1,
		"network.proxy.socks":                                     network.Proxy.IP.String(),
		"network.proxy.socks_port":                                network.Proxy.Port,
		"network.proxy.socks5_remote_dns":                         true,
		"network.proxy.allow_hijacking_localhost":                 true,
		"network.proxy.testing_localhost_is_secure_when_hijacked": true,
		"network.captive-portal-service.enabled":                  false,
		"network.connectivity-service.enabled":                    false,
		"dom.disable_open_during_load":                            false, // stands in for the visitor's click
		"dom.popup_maximum":                                       100,
		"dom.min_background_timeout_value":                        50,
		"dom.ipc.processPrelaunch.enabled":                        false,
		"browser.newtabpage.enabled":                              false,
		"browser.aboutwelcome.enabled":                            false,
		"termsofuse.bypassNotification":                           true,
		"datareporting.policy.dataSubmissionEnabled":              false,
	} {
		literal, err := json.Marshal(value)
		require.NoError(t, err)
		fmt.Fprintf(&prefs, "user_pref(%q, %s);\n", name, literal)
	}
	profile := writeFiles(t, t.TempDir(), map[string]string{"user.js": prefs.String()})

	// As the first process of a PID namespace, Firefox takes all of its child processes with it.
	cmd := exec.Command("unshare", "--pid", "--fork", "--kill-child", "--mount-proc",
		"firefox-esr", "--headless", "--no-remote", "--profile", profile, url)
	require.NoError(t, cmd.Err)
	cmd.Env = append(os.Environ(), "HOME="+profile)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var output strings.Builder
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &output, &output, moment
	network.Enter(cmd)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // also waits for the child processes, which share the output
		if t.Failed() {
			t.Logf("Firefox: %s", &output)
		}
	})
}
