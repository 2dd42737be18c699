package cli_test

import (
	"archive/zip"
	"encoding/json"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service/timeline"
)

// fillFolder writes files, given as alternating paths and contents.
func fillFolder(t *testing.T, dir string, files ...string) string {
	for i := 0; i < len(files); i += 2 {
		path := filepath.Join(dir, files[i])
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(files[i+1]), 0o644))
	}
	return dir
}

// deploy calls host when the deployment has begun.
func (s *testSite) deploy(host func(trial state.Instance), args ...string) (stdout, stderr string, code int) {
	s.T.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		stdout, stderr, code = s.run(append([]string{"deploy", "--project", "Mice", "--wait=30s"}, args...)...)
	}()
	for look := time.Tick(time.Millisecond); host != nil; {
		select {
		case <-done:
			require.FailNow(s.T, "no deployment has begun", stderr)
		case <-look:
		}
		if pending := s.PendingInstances(); len(pending) > 0 {
			host(pending[0])
			host = nil
		}
	}
	<-done
	return stdout, stderr, code
}

func (s *testSite) responds(state.Instance) { s.FinishActions() }

func (s *testSite) lastEventNumber() uint64 {
	events, err := s.Service.Timeline.List(auth.Operator(), "", timeline.Filter{Limit: 1})
	require.NoError(s.T, err)
	if len(events) == 0 {
		return 0
	}
	return events[0].Number
}

func TestDeploy_UploadsOnlyChanges(t *testing.T) {
	s := newSite(t)
	dir := fillFolder(t, filepath.Join(t.TempDir(), "Atlas"), "app.py", "import streamlit", "data/a.csv", "1",
		"old.txt", "2", ".env", "A=1", ".git/HEAD", "", "raw/big.bam", "", ".kioscignore", "raw/",
		"kiosc.yaml", "memory_limit: 1 GiB\nenvironment: {KEY: hunter2}\nenvironment_secret_keys: KEY")
	stdout, stderr, code := s.deploy(nil, dir, "--dry-run")
	require.Zero(t, code, stderr)
	require.Regexp(t, `(?s)^Would create Atlas with the runtime streamlit.*added +app.py.*KEY: <masked>`, stdout)
	s.View(func(tx *state.Tx) error {
		return tx.EachBundle("", func(state.Bundle) bool { t.Error("a dry run has uploaded"); return false })
	})

	var first state.Instance
	printed, stderr, code := s.deploy(func(trial state.Instance) { first = trial; s.FinishActions() }, dir)
	require.Zero(t, code, stderr)
	require.Regexp(t, `^http://[^\n]+/containers/proxy/`+first.Container+"/\n$", printed)
	shortURL := strings.Split(printed, "/containers/")[0] + "/apps/atlas-" + first.Container[:8]
	require.Contains(t, stderr, "Open and share the app at "+shortURL+"\n")
	for _, line := range []string{"Skipped .env (may contain secrets)", "Skipped .git/ (version control data)",
		"Skipped raw/ (listed in .kioscignore)", "Uploading 3 of 3 files", "Deployed revision 1"} {
		require.Contains(t, stderr, line)
	}

	events := s.lastEventNumber()
	stdout, stderr, code = s.deploy(nil, dir+"/.")
	require.Zero(t, code, stderr)
	require.Equal(t, printed, stdout)
	require.Contains(t, stderr, "Nothing has changed")
	require.Equal(t, events, s.lastEventNumber())

	fillFolder(t, dir, "app.py", "import streamlit # 2")
	require.NoError(t, os.Remove(filepath.Join(dir, "old.txt")))
	flags := []string{dir, "--memory-limit", "2g", "-e", "KEY=hunter3"}
	stdout, _, _ = s.deploy(nil, append(flags, "--dry-run")...)
	require.Equal(t, "Would update and restart Atlas with the runtime streamlit.\n\nPlan:\n"+
		"  Template:    streamlit (the app's setting)\n  Main file:   app.py (the app's setting)\n"+
		"  Interpreter: Python 3.12 (from the image)\n  Packages needed by the template:\n    streamlit\n"+
		"\nFiles (20 B to upload):\n"+
		"  changed  app.py\n  removed  old.txt\n\nSettings:\n  memory_limit: 1 GiB -> 2 GiB\n"+
		"  environment.KEY: <masked> (new value)\n", stdout)
	stdout, stderr, code = s.deploy(s.responds, append(flags, "--json")...)
	require.Zero(t, code, stderr)
	require.Contains(t, stderr, "Uploading 1 of 2 files")
	require.NotContains(t, stdout+stderr, "hunter")
	var result struct {
		client.Deployment
		Files   []client.BundleChange
		Skipped []client.SkippedFile
	}
	require.NoError(t, json.Unmarshal([]byte(stdout), &result))
	require.Equal(t, []any{strings.TrimSpace(printed), uint64(2), 2, 3},
		[]any{*result.URL, *result.Revision, len(result.Files), len(result.Skipped)})
	require.Equal(t, &shortURL, result.ShortURL)

	archive := filepath.Join(t.TempDir(), "Copy.zip")
	s.ok("container", "download", "Atlas", "1", "-o", archive)
	content, err := zip.OpenReader(archive)
	require.NoError(t, err)
	defer content.Close()
	names, _ := fs.Glob(content, "*")
	require.Equal(t, []string{"app.py", "data", "old.txt"}, names)
	require.Contains(t, s.refused(1, "container", "download", "Atlas", "9"), "revision 9 of Atlas not found")
	s.FinishActions()
	_, stderr, code = s.deploy(s.responds, archive)
	require.Zero(t, code, stderr)
	require.Contains(t, stderr, "Creating Copy with the runtime streamlit")
	require.NotContains(t, stderr, "Uploading", "the project has this bundle")
}

func TestDeploy_ReportsAFailure(t *testing.T) {
	s := newSite(t)
	report := filepath.Join(fillFolder(t, t.TempDir(), "qc.html", "1", "private.txt", ""), "qc.html")
	var old state.Instance
	_, stderr, code := s.deploy(func(trial state.Instance) { old = trial; s.FinishActions() }, report)
	require.Zero(t, code, stderr)
	require.Contains(t, stderr, "Creating qc with the runtime static\nUploading 1 of 1 file ")

	require.NoError(t, os.WriteFile(report, []byte("2"), 0o644))
	stdout, stderr, code := s.deploy(func(trial state.Instance) {
		s.WriteLog(old.ID, "GET / 200")
		s.FailDeployment(trial.Container, "Error in line 3")
	}, report)
	require.Equal(t, 1, code)
	require.Empty(t, stdout)
	require.Regexp(t, `(?s)the deployment failed: .*code 3.*Last log lines of revision 2:\n.*  Error in line 3\n.*`+
		`The app is running with the code and settings of revision 1\.`, stderr)
	require.NotContains(t, stderr, "GET / 200")

	_, stderr, code = s.deploy(nil, report, "--wait=50ms")
	require.Equal(t, 1, code)
	require.Regexp(t, `timed out after 50ms.*\nThe deployment continues`, stderr)
	_, stderr, code = s.deploy(nil, report, "--wait=0")
	require.Zero(t, code)
	require.Contains(t, stderr, "in the background")
}

func TestDeploy_RejectsBadInputBeforeTheUpload(t *testing.T) {
	s := newSite(t)
	s.Container("Taken")
	refused := func(code int, args ...string) string {
		return s.refused(code, append([]string{"deploy", "-p", "Mice"}, args...)...)
	}
	folder := func(files ...string) string { return fillFolder(t, t.TempDir(), files...) }
	require.Contains(t, s.refused(2, "deploy", "."), `"project"`)
	require.Contains(t, refused(2, "missing"), `cannot read "missing"`)
	require.Contains(t, refused(2, ".", "--title", ""), "--title must not be empty")
	require.Contains(t, refused(1, folder(".env", "")), "no files to deploy")
	require.Contains(t, refused(1, folder("a.tar.gz", "")+"/a.tar.gz"), "type of archive is not supported")
	require.Contains(t, refused(1, folder("app.R", "", "app.py", "import dash")),
		"Choose one of: shiny, dash.\n  Use --runtime")
	require.Regexp(t, "^kiosc: kiosc.yaml, line 1: .*\n  kiosc.yaml, line 2: .*\n$",
		refused(1, folder("app.R", "", "kiosc.yaml", "titel: A\ngpus: some")))
	require.Contains(t, refused(1, folder("app.R", ""), "--title", "Taken"), "runs an image without deployed code")
	s.as("guest")
	require.Contains(t, refused(1, folder("app.R", "")), "does not allow this action")
	s.View(func(tx *state.Tx) error {
		return tx.EachBundle("", func(state.Bundle) bool { t.Error("files were uploaded"); return false })
	})
}

// TestDeploy_SurvivesLostResponses drops the first response of each write, and of the first look at the outcome.
func TestDeploy_SurvivesLostResponses(t *testing.T) {
	s := newSite(t)
	target, err := url.Parse(s.addr)
	require.NoError(t, err)
	manager := httputil.NewSingleHostReverseProxy(target)
	var mu sync.Mutex
	seen := make(map[string]int)
	flaky := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route := filepath.Base(filepath.Dir(r.URL.Path))
		mu.Lock()
		seen[route]++
		drop := seen[route] == map[string]int{"changes": 1, "deploy": 2, "detail": 1}[route]
		mu.Unlock()
		if drop {
			manager.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		manager.ServeHTTP(w, r)
	}))
	defer flaky.Close()
	s.environment[0] = "KIOSC_ADDR=" + flaky.URL
	_, stderr, code := s.deploy(func(state.Instance) {
		require.Eventually(t, func() bool { mu.Lock(); defer mu.Unlock(); return seen["detail"] > 0 },
			managertest.Patience, time.Millisecond)
		s.FinishActions()
	}, fillFolder(t, t.TempDir(), "index.html", "1"))
	require.Zero(t, code, stderr)
	require.Equal(t, 3, strings.Count(stderr, "Retrying"), stderr)
	require.Contains(t, stderr, "Deployed revision 1")
}

func TestDeploy_ReportsAnIgnoreFileThatDoesNotApply(t *testing.T) {
	s := newSite(t)
	dir := fillFolder(t, t.TempDir(), ".kioscignore", "*.csv", "site/index.html", "", "site/Größe.csv", "1")
	_, stderr, code := s.deploy(nil, filepath.Join(dir, "site"), "--dry-run")
	require.Zero(t, code, stderr)
	require.Contains(t, stderr, filepath.Join(dir, ".kioscignore")+" does not apply")
	require.NotContains(t, stderr, "Update the CLI")

	fillFolder(t, dir, "site/.kioscignore.txt", "*.csv")
	_, stderr, code = s.deploy(nil, filepath.Join(dir, "site"))
	require.Equal(t, 1, code)
	require.Contains(t, stderr, `".kioscignore.txt" would have no effect`)
}
