//go:build e2e && soak

package e2e_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/mirror"
)

// codeCase replaces an app's code. failure is a pattern for the error, or empty if the deployment succeeds.
type codeCase struct{ name, code, failure string }

func (f *lockedFolder) tryCode(file string, wrap func(string) string, cases ...codeCase) {
	for _, c := range cases {
		f.Log(c.name)
		if c.failure == "" {
			f.deploy(file, wrap(c.code))
		} else {
			require.Regexp(f, "deployment failed: .*"+c.failure, f.fail(file, wrap(c.code)), c.name)
		}
	}
}

func TestSoakCodeCheck_Shiny(t *testing.T) {
	k := testbed.Start(t)
	f := shinyFolder(t, k, "Shiny")
	f.deploy("ui.R", `fluidPage(textOutput("o"))`, "server.R", shinyServer(""))
	f.tryCode("server.R", shinyServer,
		codeCase{"syntax", "x <- (1 +)", `server\.R:2:10: unexpected '\)'\. Correct the syntax`},
		codeCase{"observer", `observe(stop("boom"))`, "boom.*set a heartbeat URL"},
		codeCase{"only output", "output$o <- renderText(nope::f())", "Add the package nope"},
		codeCase{"exit with the session", `session$onSessionEnded(function() quit("no"))`, `quit\(\)`},
		codeCase{"stopApp with the session", "session$onSessionEnded(stopApp)", ""},
		codeCase{"timer", "observe(invalidateLater(10))", ""},
		codeCase{"rejected user", "session$close()", ""})

	f.deploy("ui.R", `fluidPage(tags$script("$(document).on('shiny:connected', () => Shiny.setInputValue('w', 1))"))`)
	f.tryCode("server.R", shinyServer,
		codeCase{"input from a script", "observe(if (input$w > 2) 1)", ""},
		codeCase{"server function", `observe(1); stop("boom")`, "boom"},
		codeCase{"package in an observer", "observe(nope::f())", "Add the package nope"})
	require.Regexp(t, "exit code 1.*Add the package absent", f.fail("global.R", "library(absent)"))

	f = shinyFolder(t, k, "Per user")
	f.fields["instances"] = "per user"
	f.deploy("ui.R", "fluidPage()", "server.R", shinyServer(`session$onSessionEnded(function() quit("no"))`))
	f.tryCode("server.R", shinyServer, codeCase{"per user", "library(absent)", "Add the package absent"})
}

func TestSoakCodeCheck_Python(t *testing.T) {
	k := testbed.Start(t, mirror.Start(t).Settings()...)
	const missing = `No module named 'Bio' \(/srv/app/app.py, line \d\)\. Add the package that provides Bio`
	// The name is computed, so that Kiosc does not find it in the code and install it.
	const importBio = `__import__("B" + "io")`
	for runtime, app := range map[string]struct {
		code  string
		cases []codeCase
	}{
		"streamlit": {"import streamlit as st\nCODE\n", []codeCase{
			{"handled errors", "st.error('x'); st.exception(ValueError('x')); st.stop()", ""},
			{"context", "st.write(st.context.timezone.lower(), st.context.headers['X-Forwarded-User'])", ""},
			{"syntax", "def broken(:", `SyntaxError.*app\.py.*line 2.*Correct the syntax`},
			{"page", "def page(): " + importBio + "\nst.navigation([st.Page(page)]).run()", missing},
		}},
		"dash": {"import dash\napp = dash.Dash(suppress_callback_exceptions=True)\napp.layout = CODE\n", []codeCase{
			{"layout", "dash.html.Div('x')", ""},
			{"invalid layout", "dash.html.Div(object())", "not JSON serializable"},
			{"startup", importBio, missing},
		}},
		"shiny-python": {"from shiny import *\ndef server(input):\n  CODE\n" +
			"app = App(ui.page_fluid(ui.input_slider('n', '', 1, 9, 3)), lambda i, o, s: server(i))\n", []codeCase{
			{"inputs", "reactive.effect(lambda: 1 / (input.n() == 3) + input.absent())", ""},
			{"server function", importBio, missing},
		}},
		"panel": {"import panel\npanel.panel('x').servable()\nCODE\n", []codeCase{
			{"script", "pass", ""},
			{"import", importBio, missing},
		}},
	} {
		t.Run(runtime, func(t *testing.T) {
			f := newLockedFolder(t, &k.Client, k.Binary, runtime, map[string]any{"runtime": runtime})
			f.tryCode("app.py", func(code string) string { return strings.Replace(app.code, "CODE", code, 1) },
				app.cases...)
		})
	}
}
