//go:build e2e

package e2e_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/mirror"
)

// builtApp is an app whose environment comes from the real conda-forge. It shows a text and the square of the input n.
type builtApp struct {
	*lockedFolder
	mirror  *mirror.Server
	browser *browser
}

func newBuiltApp(t *testing.T) *builtApp {
	m := mirror.Start(t)
	k := testbed.Start(t, m.Settings()...)
	app := &builtApp{newLockedFolder(t, &k.Client, k.Binary, "Squares", map[string]any{}), m, open(t, "http://"+k.Addr)}
	logIn(app.browser)
	return app
}

// use checks that the app's server code responds to input.
func (a *builtApp) use(text string) {
	a.Helper()
	shows := func(want string) {
		a.browser.until("the app shows "+want, fmt.Sprintf(`document.getElementById("out")?.textContent === %q`, want))
	}
	a.browser.visit("/containers/proxy/" + a.id() + "/")
	shows(text + " 0")
	a.browser.do(chromedp.SendKeys("#n", "12"))
	shows(text + " 144")
}

// changeCode checks that a change of only the code installs nothing, and that broken code replaces nothing.
func (a *builtApp) changeCode(file, working, broken, cause string) {
	a.Helper()
	requests := len(a.mirror.Requests())
	a.deploy(file, working)
	require.Contains(a, a.fail(file, broken), cause)
	require.Equal(a, 1, a.installations())
	require.Len(a, a.mirror.Requests(), requests)
}

// packages returns the versions that the page of the app's newest revision lists, by name.
func (a *builtApp) packages() map[string]string {
	a.Helper()
	a.browser.visit("/containers/packages/" + a.id())
	return eval[map[string]string](a.browser, `Object.fromEntries([...document.querySelectorAll(".packages tbody tr")].
		map((row) => [row.cells[0].textContent, row.cells[1].textContent]))`)
}

func dashApp(text string) string {
	return `import dash, greet
app = dash.Dash()
app.layout = dash.html.Div([dash.dcc.Input(id="n", type="number"), dash.html.P(id="out")])

@app.callback(dash.Output("out", "children"), dash.Input("n", "value"))
def square(n):
    return f"` + text + ` {greet.text} {(n or 0) ** 2}"
`
}

func TestEnvironment_Python(t *testing.T) {
	t.Parallel()
	app := newBuiltApp(t)
	publish := func(name, version string) {
		app.mirror.AddWheel(mirror.Package{Name: "kiosc-" + name, Version: version,
			Files: map[string]string{name + ".py": "text = 'v" + version + "'"}})
	}
	publish("greet", "1.0")
	app.deploy("app.py", dashApp("first"), "requirements.txt", "dash\nkiosc-greet\n")
	before := app.packages()
	require.Equal(t, "1.0", before["kiosc-greet"])
	require.NotEmpty(t, before["dash"])

	publish("greet", "2.0")
	app.changeCode("app.py", dashApp("second"), dashApp("third")+"app.layout = lambda: open('genes.csv')\n", "genes.csv")
	app.use("second v1.0")

	publish("added", "3.0")
	app.deploy("app.py", "import added\n"+dashApp("{added.text}"), "requirements.txt", "dash\nkiosc-greet\nkiosc-added\n")
	app.use("v3.0 v1.0")
	before["kiosc-added"] = "3.0"
	require.Equal(t, before, app.packages())
}

// TestEnvironment_R has no dependency file, so the packages come from the code.
func TestEnvironment_R(t *testing.T) {
	t.Parallel()
	app := newBuiltApp(t)
	app.mirror.AddRPackage(mirror.CRAN, mirror.Package{Name: "kioscgreet", Version: "1.0",
		Files: map[string]string{"R/text.R": "text <- function() 'v1.0'"}})
	const code = `library(shiny)
shinyApp(fluidPage(numericInput("n", "n", NA), textOutput("out")), function(input, output) {
  word <- "first"
  output$out <- renderText(paste(word, kioscgreet::text(), max(0, input$n, na.rm = TRUE)^2))
})
`
	app.deploy("app.R", code)
	packages := app.packages()
	require.Equal(t, "1.0", packages["kioscgreet"])
	require.NotEmpty(t, packages["r-shiny"])

	// Only a session runs the server function, so the start page of the broken app still loads.
	app.changeCode("app.R", strings.Replace(code, "first", "second", 1),
		strings.Replace(code, `"first"`, `readLines("genes.csv")`, 1), "genes.csv")
	app.use("second v1.0")
}
