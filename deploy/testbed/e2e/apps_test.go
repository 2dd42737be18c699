//go:build e2e

package e2e_test

import (
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// appPatience is how long R or Python may take to start.
const appPatience = 90 * time.Second

// startApp starts an app of the image that need-apps makes.
func startApp(k *testbed.Kiosc, title string, port int, command string, fields map[string]any) (path string) {
	k.Helper()
	all := map[string]any{"repository": "kiosc-e2e/apps", "tag": "1", "container_port": port, "command": command}
	for name, value := range fields {
		all[name] = value
	}
	id := k.Create(title, all)
	k.Act("start", id)
	k.WaitState(appPatience, id, "running")
	path = "/containers/proxy/" + id + "/"
	k.Wait(appPatience, title+" answers", func() bool {
		status, _, err := k.Try(stepTimeout, "GET", path, nil)
		return err == nil && status < 500 // an API may have no start page
	})
	return path
}

// logIn logs the admin in, with another try where the machine is too busy to check passwords in time.
func logIn(b *browser) {
	b.Helper()
	const refused = `document.querySelector(".alert-danger")`
	b.visit("/")
	b.do(chromedp.WaitVisible("#username"), chromedp.SendKeys("#username", "admin"))
	for busy := true; busy; {
		eval[bool](b, refused+`?.remove() === undefined`)
		b.do(chromedp.SendKeys("#password", testbed.Password), chromedp.Click("form button"))
		b.until("the login is answered", `document.body.innerText.includes("Demo") || `+refused)
		busy = eval[bool](b, `!!`+refused+`?.innerText.includes("Try again in a few seconds")`)
	}
	b.until("the projects are listed", `document.body.innerText.includes("Demo")`)
}

// TestAppsThatNobodyHereWrote visits Jupyter through the path form. It would fail without WebSockets, cookies,
// redirects and links that lead below its path. TestDeploy_FromFolderToBrowser visits Shiny and FastAPI.
func TestAppsThatNobodyHereWrote(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	b := open(t, "http://"+k.Addr)
	logIn(b)

	jupyter := startApp(k, "Jupyter", 8888, "jupyter notebook --allow-root --no-browser --ip=0.0.0.0 --port=8888 "+
		"--notebook-dir=/apps --NotebookApp.token= --NotebookApp.base_url=__KIOSC_BASE_URL__",
		map[string]any{"keep_prefix": true})
	b.visit(jupyter)
	b.until("the files are listed", `document.querySelector("#notebook_list")?.innerText.includes("hello.ipynb")`)
	b.visit(jupyter + "notebooks/hello.ipynb")
	b.until("the kernel is connected",
		`Jupyter?.notebook?.kernel?.is_connected() && document.querySelector("#kernel_indicator_icon.kernel_idle_icon")`)
	b.do(chromedp.Click(`button[data-jupyter-action="jupyter-notebook:run-cell-and-select-next"]`))
	b.until("the cell has printed",
		`document.querySelector(".output_text pre, .output_stream pre")?.innerText.trim() === "42"`)
	b.shot("app-jupyter")
}

// TestNamesBeyondASCII_AreReadByApps has apps of R and Python say who their visitor is, and repeat it in capitals, which
// fails in R for a text that is none.
func TestNamesBeyondASCII_AreReadByApps(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	k.CLI("user", "add", "jörg.łu", "--superuser")
	shiny := startApp(k, "Shiny", 3838, `Rscript -e "library(shiny); runApp(shinyApp(function(req) `+
		`tags$p(toupper(req$HTTP_X_FORWARDED_USER), req$HTTP_X_SP_USERID), function(input, output) NULL), `+
		`host='0.0.0.0', port=3838)"`, map[string]any{
		"shinyproxy_headers": true,
		"environment":        map[string]string{"LANG": "C.UTF-8"},
	})
	api := startApp(k, "FastAPI", 8000, `python3 -c "import uvicorn; from fastapi import FastAPI, responses; `+
		`app = FastAPI(); app.add_route('/', lambda r: responses.PlainTextResponse(r.headers['x-forwarded-user']`+
		`.encode('latin-1').decode())); uvicorn.run(app, host='0.0.0.0', port=8000)"`, nil)
	visitor := k.Client
	visitor.Token = strings.TrimSpace(k.CLI("token", "create", "--user", "jörg.łu"))
	for path, want := range map[string][]string{shiny: {"JÖRG.ŁU", "jörg.łu"}, api: {"jörg.łu"}} {
		status, body := visitor.Request("GET", path, nil)
		require.Equal(t, 200, status, "%s", body)
		for _, text := range want {
			require.Contains(t, string(body), text)
		}
	}
}
