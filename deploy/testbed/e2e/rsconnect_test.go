//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/mirror"
)

// rClientPackages has the default R of environments, so the client shares its downloads with TestEnvironment_R.
var rClientPackages = []string{"r-base=4.4", "r-rsconnect=1.7.0", "r-shiny", "r-rmarkdown"}

// rProfile makes the installed packages the index of CRAN, where the client looks up their source.
const rProfile = `local({
  index <- path.expand("~/cran/src/contrib/PACKAGES")
  if (dir.create(dirname(index), recursive = TRUE, showWarnings = FALSE))
    write.dcf(utils::installed.packages()[, c("Package", "Version")], index)
  options(repos = c(CRAN = paste0("file://", path.expand("~/cran"))))
})
`

const greetingApp = `library(shiny)
shinyApp(fluidPage(numericInput("n", "n", NA), textOutput("out")), function(input, output) {
  word <- "first"
  output$out <- renderText(paste(word, Sys.getenv("GREETING"), max(0, input$n, na.rm = TRUE)^2))
})
`

// TestRSConnect publishes with R's rsconnect package. Each kind of login creates one app and updates the other's.
func TestRSConnect(t *testing.T) {
	t.Parallel()
	m := mirror.Start(t)
	r := newRClient(t, m)
	k := testbed.Start(t, m.Settings()...)
	b := open(t, "http://"+k.Addr)
	logIn(b)
	app := &builtApp{newLockedFolder(t, &k.Client, k.Binary, "Squares", nil), m, b}
	report := newLockedFolder(t, &k.Client, k.Binary, "Report", nil)
	containers := len(k.List())

	key := strings.TrimSpace(k.CLI("token", "create", "--user", "admin"))
	r.run(`addServer("%s/publish/%s", "kiosc"); connectApiUser("key", "kiosc", %q)`, b.base, k.Project(), key)
	r.connectUser(k, b, "signed")

	const deployApp = `Sys.setenv(GREETING = %q)
		stopifnot(deployApp("squares", appTitle = "Squares", envVars = "GREETING", account = %q, forceUpdate = TRUE))`
	r.write("squares/app.R", greetingApp)
	r.run(deployApp, "hello", "key")
	app.use("first hello")
	id := app.id()
	version, _, _ := strings.Cut(app.packages()["r-shiny"], " ") // the build follows
	require.Equal(t, r.run(`cat(format(packageVersion("shiny")))`), version)

	r.write("squares/app.R", strings.Replace(greetingApp, "first", "second", 1))
	r.run(deployApp, "grüezi", "signed")
	app.use("second grüezi")

	r.write("squares/app.R", "genes <- readLines('genes.csv')\n"+greetingApp)
	assert.Regexp(t, `(?s)cannot open file 'genes.csv'.*Deployment failed`, r.fail(deployApp, "grüezi", "signed"))
	app.use("second grüezi")
	require.Equal(t, id, app.id())
	require.Equal(t, 1, app.installations())

	const deployDoc = `stopifnot(deployDoc(%q, appName = "report", appTitle = "Report", account = %q, forceUpdate = TRUE))`
	for i, account := range []string{"signed", "key"} {
		r.write("report.Rmd", fmt.Sprintf("---\ntitle: Report\n---\n\nThere are `r 41 + %d` samples.\n", i))
		r.run(`rmarkdown::render("report.Rmd", quiet = TRUE); `+deployDoc, "report.html", account)
		b.visit("/containers/proxy/" + report.id() + "/")
		b.until("the report is shown", fmt.Sprintf(`document.body.innerText.includes("There are %d samples")`, 41+i))
	}
	assert.Contains(t, r.fail(deployDoc, "report.Rmd", "key"), "does not render")
	report.awaitResponse(report.id(), "There are 42 samples")
	require.Len(t, k.List(), containers+2, "publishing again created a container")

	b.visit("/tokens/")
	for left := eval[int](b, deleteButtons+`.length`); left > 0; left-- {
		eval[bool](b, deleteButtons+`[0].click() === undefined`)
		b.do(chromedp.Click("dialog.ask .btn-danger"))
		b.until("the token is deleted", fmt.Sprintf(`%s.length === %d`, deleteButtons, left-1))
	}
	for _, account := range []string{"signed", "key"} {
		assert.Contains(t, r.fail(deployDoc, "report.html", account), "HTTP status 401", account)
	}
}

const deleteButtons = `document.querySelectorAll('form[action^="/tokens/delete/"] button')`

// rClient is R from conda-forge, with a temporary home directory that is also its working directory.
type rClient struct {
	*testing.T
	bin, home, proxy string
}

func newRClient(t *testing.T, m *mirror.Server) *rClient {
	root := t.TempDir()
	out, err := m.CreateEnvironment(root, "r", rClientPackages...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		t.Errorf("R tried to contact %s", request.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	r := &rClient{t, filepath.Join(root, "envs/r/bin"), t.TempDir(), proxy.URL}
	r.write(".Rprofile", rProfile)
	return r
}

func (r *rClient) write(name, content string) {
	file := filepath.Join(r.home, name)
	require.NoError(r, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(r, os.WriteFile(file, []byte(content), 0o644))
}

func (r *rClient) command(format string, args ...any) *exec.Cmd {
	ctx, cancel := context.WithTimeout(r.Context(), 15*time.Minute)
	r.Cleanup(cancel)
	r.write("script.R", "library(rsconnect)\n"+fmt.Sprintf(format, args...)+"\n")
	cmd := exec.CommandContext(ctx, filepath.Join(r.bin, "Rscript"), "script.R")
	cmd.Dir = r.home
	cmd.Env = []string{"HOME=" + r.home, "PATH=" + r.bin + ":/usr/bin:/bin", "LANG=C.UTF-8", "TZ=UTC",
		"http_proxy=" + r.proxy, "https_proxy=" + r.proxy, "no_proxy=127.0.0.1"}
	return cmd
}

func (r *rClient) run(format string, args ...any) string {
	r.Helper()
	out, err := r.command(format, args...).CombinedOutput()
	require.NoError(r, err, "%s", out)
	return string(out)
}

func (r *rClient) fail(format string, args ...any) string {
	r.Helper()
	out, err := r.command(format, args...).CombinedOutput()
	require.Error(r, err, "%s", out)
	return string(out)
}

// connectUser logs in as RStudio does, and approves the request in the browser.
func (r *rClient) connectUser(k *testbed.Kiosc, b *browser, account string) {
	r.Helper()
	var output strings.Builder
	cmd := r.command(`connectUser(%q, "kiosc", launch.browser = function(url) writeLines(url, "url"))`, account)
	cmd.Stdout, cmd.Stderr = &output, &output
	require.NoError(r, cmd.Start())
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	var page []byte
	k.Wait(time.Minute, "R opens the browser", func() bool {
		page, _ = os.ReadFile(filepath.Join(r.home, "url"))
		return len(page) > 0 || len(exited) > 0
	})
	if len(page) > 0 {
		b.to(strings.TrimSpace(string(page)))
		b.until("the page names the project", `document.querySelector("main dd")?.innerText.includes("Demo")`)
		b.shot("publishing-login")
		b.do(chromedp.Click("#f-confirmed"), chromedp.Click("[value=approve]"))
		k.Wait(time.Minute, "R notices the approval", func() bool { return len(exited) > 0 })
	}
	err := <-exited
	require.NoError(r, err, output.String())
}
