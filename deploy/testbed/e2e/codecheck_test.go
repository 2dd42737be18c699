//go:build e2e

package e2e_test

import (
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// shinyFolder runs R Shiny from the test image.
func shinyFolder(t *testing.T, k *testbed.Kiosc, title string) *lockedFolder {
	return newLockedFolder(t, &k.Client, k.Binary, title, map[string]any{
		"runtime": "shiny", "repository": "kiosc-e2e/apps", "tag": "1", "install_command": "",
		"environment_secret_keys": "TOKEN",
		"environment":             map[string]string{"TOKEN": "swordfish", "MAIN_FILE": "server.R", "LANG": "C.UTF-8"},
	})
}

func shinyServer(body string) string { return "function(input, output, session) {\n" + body + "\n}\n" }

// checkVersions runs the scheduled check, and returns the versions of an app with their results.
func checkVersions(k *testbed.Kiosc, app string) string {
	k.CLI("task", "run", "check-versions")
	return k.CLI("container", "versions", app, "--json")
}

func TestCodeCheck_Shiny(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	f := shinyFolder(t, k, "Session")

	// The observer would end a session that lacks the initial values, and one failed output is only a warning.
	f.deploy("ui.R", `fluidPage("first", sliderInput("n", "", 1, 9, 3), selectInput("s", "", c("a", "b")),
		dateInput("d", "", "2020-01-02"), textOutput("good"), textOutput("bad"), textOutput("waits"))`,
		"server.R", shinyServer(`observe(if (input$n != 3 || input$s != "a" || months(input$d) != "January") stop())
		output$good <- renderText("fine")
		output$bad <- renderText(stop("no plot for ", Sys.getenv("TOKEN")))
		output$waits <- renderText(validate("choose a file"))`),
		".Rprofile", `source("renv/activate.R")`) // that script is missing
	log := strings.Join(k.Log(f.id()), "\n")
	require.Contains(t, log, "A part of the start page shows an error: bad: no plot for ***.")
	require.NotContains(t, log, "choose a file")

	out := f.fail("ui.R", `fluidPage("second")`, "server.R", "library(notinstalled)\n"+shinyServer(""))
	require.Regexp(t, `deployment failed: The app's code fails: .*no package called .notinstalled.\. `+
		`Add the package notinstalled to the dependency file`, out)
	f.awaitResponse(f.id(), "first")

	// A heartbeat URL replaces the check. Without one, the scheduled check finds the error.
	f.fields["heartbeat_url"] = "/"
	f.deploy()
	k.CLI("container", "update", f.id(), "--heartbeat-url", "", "--wait=2m")
	f.awaitResponse(f.id(), "second") // a restart is no trial
	version := path.Base(strings.TrimSpace(k.CLI("container", "publish", f.id(), "v1")))
	require.Regexp(t, `(?s)`+version+`.*"failed".*Add the package notinstalled`, checkVersions(k, f.id()))
}
