package cli

import (
	"os/exec"
	"runtime"

	"github.com/spf13/cobra"
)

// openBrowser opens an http or https URL if the user has a desktop. Failures are ignored, because the caller also
// prints the URL.
func openBrowser(cmd *cobra.Command, url string) {
	var browser *exec.Cmd
	switch {
	case getenv(cmd, "BROWSER") != "":
		browser = exec.Command(getenv(cmd, "BROWSER"), url)
	case getenv(cmd, "SSH_CONNECTION") != "":
		return
	case runtime.GOOS == "windows":
		browser = exec.Command("rundll32", "url.dll,FileProtocolHandler", url)
	case runtime.GOOS == "darwin":
		browser = exec.Command("open", url)
	case getenv(cmd, "DISPLAY") != "" || getenv(cmd, "WAYLAND_DISPLAY") != "":
		browser = exec.Command("xdg-open", url)
	default:
		return
	}
	if browser.Start() == nil {
		_ = browser.Process.Release() // the browser may outlive the command
	}
}
