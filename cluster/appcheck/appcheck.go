// Package appcheck runs the code of a web app as a first visit would, and explains failures. Agents use it in trials,
// and the leader for published versions.
//
// Invariants:
//   - The framework is recognized from the start page, never from settings. Other apps pass.
//   - Only evidence of an error fails an app. What is slow, or may work in a browser, is at most a warning.
//   - The app is untrusted: time, sizes and redirects are bounded, and all connections go through App.Dial.
package appcheck

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/human"
	"kiosc/cluster/spec"
	"kiosc/cluster/wire"
)

const (
	// Patience is how long a check should wait for an app's first run.
	Patience = 90 * time.Second
	// OutputLines is how many of an app's last lines are searched for a cause.
	OutputLines = 400

	maxPage      = 8 << 20
	maxHeader    = 1 << 20
	maxRedirects = 5
	// outputPatience is how long an error may take to reach the log.
	outputPatience = 2 * time.Second
	// evidencePatience replaces it where a late error would let a broken app pass. A busy host delays its logs.
	evidencePatience = 15 * time.Second
)

// Applies reports whether an app's code is checked. A heartbeat URL is the app's own definition of working.
func Applies(s *spec.Spec) bool {
	heartbeat, _ := s.Heartbeat()
	return s.Bundle != "" && s.Repository != spec.StaticRepository && s.Protocol != spec.H2C && heartbeat == ""
}

// App is a running app whose start page has responded.
type App struct {
	// URL is the start page. Its host only names the app.
	URL  string
	Dial func(ctx context.Context) (net.Conn, error)
	// User is the name by which the app knows the check.
	User string
	// Output returns the last lines that the app has written since the check began.
	Output func(ctx context.Context) []string
	// Linger keeps the session open for so long after the check.
	Linger time.Duration
}

// Result is the outcome of a check. A fatal finding is the only one.
type Result struct {
	Findings []wire.Finding
	// Session means that the check has opened a session, whose end the app may react to.
	Session bool
}

// Failed reports whether the app does not work.
func (r Result) Failed() bool { return slices.ContainsFunc(r.Findings, wire.Finding.Fatal) }

// visit is one check.
type visit struct {
	App
	Result
	client *http.Client
	page   *url.URL // after redirects
	body   []byte
}

// frameworks are recognized by a text in the start page. The first match applies.
var frameworks = []struct {
	markers []string
	check   func(*visit, context.Context)
}{
	{[]string{`id="_dash-config"`}, (*visit).dash},
	{[]string{`/shiny.min.js"`, `/shiny.js"`}, (*visit).shiny},
	{[]string{"<title>Streamlit</title>", "Streamlit Inc.", "window.prerenderReady"}, (*visit).streamlit},
	{[]string{"<marimo-server-token", "__MARIMO_MOUNT_CONFIG__"}, (*visit).marimo},
	{[]string{"voila_process", "voila/static/", "voila/templates/"}, (*visit).voila},
	{[]string{"static/js/bokeh"}, (*visit).bokeh},
}

// Run checks an app until ctx ends.
func Run(ctx context.Context, app App) Result {
	transport := &http.Transport{
		DisableKeepAlives:      true,
		MaxResponseHeaderBytes: maxHeader,
		TLSClientConfig:        &tls.Config{InsecureSkipVerify: true}, // apps have self-signed certificates
		DialContext:            func(ctx context.Context, _, _ string) (net.Conn, error) { return app.Dial(ctx) },
	}
	v := &visit{App: app, client: &http.Client{Transport: transport, CheckRedirect: staysInApp}}
	if v.load(ctx) {
		for _, f := range frameworks {
			if slices.ContainsFunc(f.markers, v.pageHas) {
				f.check(v, ctx)
				break
			}
		}
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) && len(v.Findings) == 0 {
		v.note(wire.Unfinished, "")
	}
	return v.Result
}

func staysInApp(next *http.Request, earlier []*http.Request) error {
	if first := earlier[0].URL; len(earlier) > maxRedirects || next.URL.Host != first.Host ||
		next.URL.Scheme != first.Scheme {
		return http.ErrUseLastResponse
	}
	return nil
}

func (v *visit) pageHas(text string) bool { return bytes.Contains(v.body, []byte(text)) }

func (v *visit) header() http.Header {
	return http.Header{"User-Agent": {"kiosc-check"}, "Accept": {"text/html, */*"}, "X-Forwarded-User": {v.User}}
}

func (v *visit) send(ctx context.Context, method, target string, header http.Header, body string) (*http.Response,
	error) {
	request, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	return v.client.Do(request)
}

// load reads the start page, and reports whether there is one to examine.
func (v *visit) load(ctx context.Context) bool {
	response, err := v.send(ctx, http.MethodGet, v.URL, v.header(), "")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	v.page = response.Request.URL
	if response.StatusCode == http.StatusInternalServerError && response.Request.Response != nil {
		v.failRequest(ctx, response) // the caller has seen only the redirect
	}
	if response.StatusCode != http.StatusOK || !strings.Contains(response.Header.Get("Content-Type"), "html") {
		return false
	}
	v.body, _ = io.ReadAll(io.LimitReader(response.Body, maxPage)) // a part may suffice
	return ctx.Err() == nil
}

// beside returns the URL to which a relative link in the start page leads.
func (v *visit) beside(path string) string {
	return v.page.ResolveReference(&url.URL{Path: path}).String()
}

func (v *visit) note(kind wire.FindingKind, line string) {
	f := wire.Finding{Kind: kind, Line: human.Truncate(oneLine(line), wire.MaxFindingLine)}
	if f.Fatal() {
		v.Findings = nil
	}
	if len(v.Findings) < wire.MaxFindings && !slices.Contains(v.Findings, f) {
		v.Findings = append(v.Findings, f)
	}
}

func (v *visit) failRequest(ctx context.Context, response *http.Response) {
	line, _ := v.awaitError(ctx)
	if line == "" {
		line = "GET " + response.Request.URL.Path + ": " + response.Status
	}
	v.note(wire.CodeFails, line)
}

// awaitError returns the decisive line of an error that the app should have logged, and the output around it.
func (v *visit) awaitError(ctx context.Context) (line, output string) {
	return v.awaitErrorFor(ctx, outputPatience)
}

func (v *visit) awaitErrorFor(ctx context.Context, limit time.Duration) (line, output string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	// The output must have settled, because a stack trace arrives line by line.
	for backoff.Sleep(ctx, 100*time.Millisecond) == nil {
		lines, before := v.Output(ctx), output
		if len(lines) == 0 {
			continue
		}
		if line, output = DecisiveLine(lines), strings.Join(lines, "\n"); line != "" && output == before {
			break
		}
	}
	return line, output
}
