package appcheck_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/appcheck"
	"kiosc/cluster/wire"
)

// These tests use stand-ins for apps that misbehave. The real frameworks are in deploy/testbed/e2e.

func check(ctx context.Context, app http.HandlerFunc) appcheck.Result {
	return checkWithLog(ctx, app, func(context.Context) []string { return []string{"KeyError: 'gene'"} })
}

func checkWithLog(ctx context.Context, app http.HandlerFunc, log func(context.Context) []string) appcheck.Result {
	server := httptest.NewServer(app)
	defer server.Close()
	return appcheck.Run(ctx, appcheck.App{
		URL:    "http://localhost/",
		Dial:   func(context.Context) (net.Conn, error) { return net.Dial("tcp", server.Listener.Addr().String()) },
		Output: log,
	})
}

func shinyWith(session func(*websocket.Conn)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			_, _ = io.WriteString(w, `<html><script src="shared/shiny.min.js"></script>`)
		} else if conn, err := websocket.Accept(w, r, nil); err == nil {
			defer conn.CloseNow()
			session(conn)
		}
	}
}

func TestRun_PassesAnAPIWithoutAStartPage(t *testing.T) {
	require.Zero(t, check(t.Context(), http.NotFound))
}

func TestRun_FollowsFewRedirectsAndOnlyInTheApp(t *testing.T) {
	for target, want := range map[string]int32{"/again": 6, "http://other.invalid/": 1} {
		var requests atomic.Int32
		require.Zero(t, check(t.Context(), func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			http.Redirect(w, r, target, http.StatusFound)
		}))
		require.Equal(t, want, requests.Load(), target)
	}
}

func TestRun_FailsIfARedirectLeadsToAnError(t *testing.T) {
	result := check(t.Context(), func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			http.Redirect(w, r, "app", http.StatusFound)
			return
		}
		w.WriteHeader(http.StatusInternalServerError)
	})
	require.Equal(t, []wire.Finding{{Kind: wire.CodeFails, Line: "KeyError: 'gene'"}}, result.Findings)
}

func TestRun_StopsReadingEndlessResponses(t *testing.T) {
	flood := func(w io.Writer) {
		chunk := []byte(strings.Repeat("<div>", 100_000))
		for err := error(nil); err == nil; {
			_, err = w.Write(chunk)
		}
	}
	require.Zero(t, check(t.Context(), func(w http.ResponseWriter, _ *http.Request) { flood(w) }))
	require.Equal(t, appcheck.Result{Session: true}, check(t.Context(), shinyWith(func(conn *websocket.Conn) {
		if w, err := conn.Writer(t.Context(), websocket.MessageText); err == nil {
			flood(w)
		}
	})))
}

func TestRun_FailsAShinyAppWhoseErrorIsLoggedLate(t *testing.T) {
	logged := time.Now().Add(3 * time.Second)
	result := checkWithLog(t.Context(), shinyWith(func(*websocket.Conn) {}), func(context.Context) []string {
		if time.Now().Before(logged) {
			return nil
		}
		return []string{"Warning: Error in library: there is no package called 'DT'"}
	})
	require.True(t, result.Failed(), "%+v", result)
}

func TestRun_WarnsOfASlowApp(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	result := check(ctx, shinyWith(func(*websocket.Conn) { <-t.Context().Done() }))
	require.Equal(t, []wire.Finding{{Kind: wire.Unfinished}}, result.Findings)
	require.False(t, result.Failed())
}

func TestExplain(t *testing.T) {
	for output, want := range map[string]string{
		"Traceback (most recent call last):\n  File \"/srv/app/app.py\", line 3, in <module>\n    import Bio.Seq\n" +
			"  File \"/usr/lib/python3.12/x.py\", line 9\n\x1b[31mModuleNotFoundError\x1b[0m: No module named 'Bio'": "" +
			"No module named 'Bio' (/srv/app/app.py, line 3). Add the package that provides Bio to the dependency file",
		"  File \"/srv/app/app.py\", line 2\n    def f(:\nSyntaxError: invalid syntax": "" +
			"SyntaxError: invalid syntax (/srv/app/app.py, line 2). Correct the syntax",
		"/usr/bin/python3: No module named streamlit": "provides streamlit to",
		"Error in library(DT) : there is no package called ‘DT’\nCalls: runApp\nExecution halted": "" +
			"called ‘DT’. Add the package DT to",
		"Error: package or namespace load failed for ‘sf’ in dyn.load(file):\n unable to load shared object 'sf.so':\n" +
			"  libgdal.so.32: cannot open shared object file: No such file or directory": "provides libgdal.so.32 to",
		"Error in parse(file) : \n  /srv/app/app.R:2:10: unexpected ')'\n1: f(\nError in sourceUTF8(x) : \n" +
			"  Error sourcing /srv/app/app.R": "was: /srv/app/app.R:2:10: unexpected ')'. Correct the syntax",
		"db.OperationalError: postgres://ana:hunter2@db/x rejects swordfish": "postgres://ana:***@db/x rejects ***. Fix",
	} {
		got := appcheck.Explain("It has exited.", strings.Split(output, "\n"), []string{"sword", "swordfish"})
		require.Contains(t, got.String(), want)
	}
	require.Equal(t, "It has exited.", appcheck.Explain("It has exited.", []string{"No Error here"}, nil).String())
}
