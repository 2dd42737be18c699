//go:build e2e

package e2e_test

import (
	"encoding/json"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// folderWith creates a folder of files, given as alternating paths and contents.
func folderWith(t *testing.T, name string, files ...string) string {
	dir := filepath.Join(t.TempDir(), name)
	for i := 0; i < len(files); i += 2 {
		path := filepath.Join(dir, files[i])
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(files[i+1]), 0o644))
	}
	return dir
}

// drop drags a file or folder onto the page.
func (b *browser) drop(path string) {
	b.Helper()
	data := &input.DragData{Items: []*input.DragDataItem{}, Files: []string{path}, DragOperationsMask: 1}
	for _, step := range []input.DispatchDragEventType{"dragEnter", "dragOver", "drop"} {
		_, err := chromedp.Call(b.ctx, input.DispatchDragEvent,
			input.DispatchDragEventParams{Type: step, X: 300, Y: 200, Data: data})
		require.NoError(b, err)
	}
}

// addSiteRuntimes replaces the image of the built-in Shiny runtime, and adds a runtime for FastAPI.
func addSiteRuntimes(c *testbed.Cluster) {
	var runtimes []client.Runtime
	c.Get("/containertemplates/api/runtimes/"+c.Project(), &runtimes)
	for _, r := range runtimes {
		if r.Name == "shiny" {
			shiny := r.Template.Spec
			shiny.Repository, shiny.Tag, shiny.InstallCommand = "kiosc-e2e/apps", "1", nil
			settings, err := json.Marshal(shiny)
			require.NoError(c, err)
			file := filepath.Join(c.TempDir(), "shiny.json")
			require.NoError(c, os.WriteFile(file, settings, 0o600))
			c.CLI("template", "create", "--from", file)
		}
	}
	c.CLI("template", "create", "--title", "FastAPI", "--repository", "kiosc-e2e/apps", "--tag", "1",
		"--container-port", "8000", "--init", "--bundle-path", "/srv/app", "--detect", "api.py fastapi",
		"--command", "uvicorn api:app --host 0.0.0.0 --port 8000 --root-path __KIOSC_ROOT_PATH__")
}

// TestDeploy_FromFolderToBrowser deploys each app through another manager, and visits all through one. Shiny and
// FastAPI would fail without WebSockets, and without redirects and links that stay below the app's path.
func TestDeploy_FromFolderToBrowser(t *testing.T) {
	t.Parallel()
	c := testbed.StartCluster(t, testbed.Options{
		Managers:   3,
		Agents:     1,
		Shared:     true,
		ManagerEnv: []string{"KIOSC_STORE=" + t.TempDir()},
	})
	project := c.Project()
	addSiteRuntimes(c)
	run := func(manager int, dir string) (stdout, stderr string, code int) {
		cmd := exec.CommandContext(t.Context(), c.Binary(), "deploy", dir, "--project", project, "--wait=3m")
		cmd.Env = []string{"KIOSC_ADDR=http://" + c.Manager(manager).Addr, "KIOSC_TOKEN=" + c.Token}
		var messages strings.Builder
		cmd.Stderr = &messages
		out, _ := cmd.Output()
		t.Logf("kiosc deploy %s\n%s%s", filepath.Base(dir), &messages, out)
		return string(out), messages.String(), cmd.ProcessState.ExitCode()
	}
	deploy := func(manager int, dir string) (path string) {
		stdout, _, code := run(manager, dir)
		require.Zero(t, code)
		printed, err := url.Parse(strings.TrimSpace(stdout))
		require.NoError(t, err)
		status, _ := c.Manager(manager).Request("GET", printed.Path, nil)
		require.Less(t, status, 500, "the app responds as soon as the command has ended")
		return printed.Path
	}
	source := func(name string) string {
		text, err := os.ReadFile(filepath.Join("../apps", name))
		require.NoError(t, err)
		return string(text)
	}
	b := open(t, "http://"+c.Manager(2).Addr)
	logIn(b)

	folder := folderWith(t, "QC report", ".env", "TOKEN=secret", "kiosc.yaml", "description: Run 42",
		"report_files/plot.js", `document.querySelector("p").textContent = "drawn"`,
		"report.html", `<!doctype html><h1>Qualität</h1><p></p><script src="report_files/plot.js"></script>`)
	report := deploy(1, folder)
	b.visit(report)
	b.until("the report has run its script", `document.body.innerText.replace(/\s+/g, " ") === "Qualität drawn"`)
	for _, skipped := range []string{".env", "kiosc.yaml"} {
		status, _ := c.Request("GET", report+skipped, nil)
		require.Equal(t, 404, status, skipped)
	}
	require.NoError(t, os.WriteFile(filepath.Join(folder, "report.html"), []byte("<h1>Second run</h1>"), 0o644))
	require.Equal(t, report, deploy(2, folder))
	b.visit(report)
	b.until("the change is served", `document.body.innerText === "Second run"`)

	b.visit("/containers/create/" + project)
	b.drop(folderWith(t, "Größen", ".kioscignore", "raw/", "raw/patients.csv", "1", "www/größe.js",
		`document.body.append("dropped")`, "index.html", `<body><script src="www/größe.js"></script>`))
	b.until("the form names the skipped folder", `document.body.innerText.includes("Skipped raw/")`)
	b.do(submit("[name=runtime]"))
	b.until("the app runs", `document.querySelector(".app-status")?.innerText.includes("running") === true`)
	b.visit(eval[string](b, `new URL(document.getElementById("address").href).pathname`))
	b.until("the dropped folder is served", `document.body.innerText === "dropped"`)

	b.visit(deploy(3, folderWith(t, "Squares", "app.R", source("app.R"))))
	b.until("Shiny has drawn a plot", `document.querySelector("#plot img")?.src.startsWith("data:image/png")`)
	b.until("Shiny has calculated", `document.getElementById("sum")?.textContent === "sum = 385"`)
	before := eval[string](b, `document.querySelector("#plot img").src`)
	b.do(chromedp.SetValue("#n", ""), chromedp.SendKeys("#n", "20"))
	b.until("the input has changed the sum", `document.getElementById("sum").textContent === "sum = 2870"`)
	b.until("the input has changed the plot", `document.querySelector("#plot img")?.naturalWidth > 0 &&
		!document.querySelector("#plot").classList.contains("recalculating")`)
	require.NotEqual(t, before, eval[string](b, `document.querySelector("#plot img").src`))
	require.Equal(t, testbed.AppAddr(b.base), eval[string](b, `location.origin`))
	b.shot("app-shiny")

	folder = folderWith(t, "Items", "api.py", source("api.py"))
	api := deploy(1, folder)
	require.NoError(t, os.WriteFile(filepath.Join(folder, "api.py"), []byte("import missing_module"), 0o644))
	stdout, stderr, code := run(3, folder)
	require.Equal(t, 1, code)
	require.Empty(t, stdout)
	require.Regexp(t, `(?s)Last log lines.*No module named 'missing_module'.*The app is running`, stderr)
	b.visit(api + "items") // FastAPI redirects to the path with a slash
	b.until("the redirect stays in the app",
		`location.pathname === "`+api+`items/" && document.body.innerText.includes("two")`)
	b.visit(api + "openapi.json")
	b.until("its description has the base URL",
		`JSON.parse(document.body.innerText).servers[0].url + "/" === "`+api+`"`)
}
