package routes

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"strings"

	"github.com/stretchr/testify/require"

	"kiosc/manager/auth"
	"kiosc/webui"
)

// Caller is who sends a request.
type Caller string

// The callers.
const (
	Admin     Caller = ""
	Operator  Caller = "operator" // on the admin socket
	User      Caller = "user"     // the fixture {user}
	Password  Caller = "password" // the same, with HTTP Basic authentication
	Visitor   Caller = "visitor"  // with a share link to the fixture {container}
	Anonymous Caller = "anonymous"
)

// Response is a manager's response. An event stream has no Body.
type Response struct {
	Status         int
	Body, Location string

	cookies map[string]string
	refusal string // an error that the page after the redirect shows
}

// OK reports whether the request succeeded.
func (r Response) OK() bool {
	return r.Status < http.StatusBadRequest && r.refusal == ""
}

var pageErrors = regexp.MustCompile(`(?:alert-danger|invalid-feedback)[^>]*>(?:<div>)?[^<]+|</h1>\s*<p[^>]*>[^<]+`)

func (r Response) String() string {
	text := r.Body
	if errors := pageErrors.FindAllString(text, -1); errors != nil {
		text = strings.Join(errors, " ")
	}
	return fmt.Sprintf("%d %.100s %s %.400q", r.Status, r.Location, r.refusal, text)
}

const tooManyStreams = "You have too many Kiosc pages open."

// Send sends a request. Call Reset before the next one if it has succeeded.
func (s *Site) Send(r Request) Response {
	s.t.Helper()
	target, header, body := r.encode()
	got := s.do(r.As, r.Method, target, header, body)
	refused := func() bool { // an exported binary contains the text, too
		return got.Status == http.StatusTooManyRequests && strings.Contains(got.Body, tooManyStreams)
	}
	if refused() { // the manager has not yet noticed that they were closed
		s.must(s.Submit(Admin, "/logout/", ""))
		s.session = s.login("admin")
		s.via.Wait(patience, "the event streams end", func() bool {
			got = s.do(r.As, r.Method, target, header, body)
			return !refused()
		})
	}
	return got
}

// Reset reverts the site-wide effect of a successful request, and discards the fixtures, which it may have changed.
func (s *Site) Reset(r Route, succeeded bool) {
	s.t.Helper()
	if r.undo != "" && succeeded {
		s.rest(r.undo, "")
	}
	clear(s.fixtures)
}

// Shows reports whether a route reads only objects that are among the current fixtures, or lists.
func (s *Site) Shows(r Route) bool {
	for _, name := range placeholder.FindAllStringSubmatch(r.Path+r.fields+r.needs, -1) {
		if _, exists := s.fixtures[name[1]]; !exists {
			return false
		}
	}
	return !r.Writes() && r.as == Admin
}

// transport connects to one address, whatever the URL says.
func (s *Site) transport(network, address string) *http.Transport {
	transport := &http.Transport{DisableCompression: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address)
		}}
	s.t.Cleanup(transport.CloseIdleConnections)
	return transport
}

func (s *Site) do(as Caller, method, target string, header http.Header, body string) Response {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+siteHost+target, strings.NewReader(body))
	require.NoError(s.t, err)
	// Varying the client address avoids the rate limit for wrong passwords.
	s.Requests++
	request.Header.Set("X-Forwarded-For", fmt.Sprintf("127.1.%d.%d", s.Requests>>8&255, s.Requests&255))
	maps.Copy(request.Header, header)
	s.authenticate(request, as)
	transport := s.web
	if as == Operator {
		transport = s.socket
	}
	response, err := transport.RoundTrip(request)
	require.NoError(s.t, err, "%s %s %.300s %.1000q", as, method, target, body)
	defer response.Body.Close()
	got := Response{Status: response.StatusCode, Location: response.Header.Get("Location")}
	got.cookies = make(map[string]string)
	for _, cookie := range response.Cookies() {
		got.cookies[cookie.Name] = cookie.Value
	}
	flash, _ := base64.RawURLEncoding.DecodeString(got.cookies["kiosc_flash"])
	if text, bad := strings.CutPrefix(string(flash), "-"); bad && method != http.MethodGet {
		got.refusal = text
	}
	if as != Anonymous && strings.HasPrefix(got.Location, "/login/?next=") {
		got.refusal = "not logged in"
	}
	if response.Header.Get("Content-Type") != "text/event-stream" {
		text, err := io.ReadAll(response.Body)
		require.NoError(s.t, err, "%s %.300s", method, target)
		got.Body = string(text)
	}
	return got
}

func (s *Site) authenticate(r *http.Request, as Caller) {
	cookie := func(name, secret string) {
		r.AddCookie(&http.Cookie{Name: name, Value: secret})
		r.Header.Set("X-CSRF-Token", auth.CSRFToken(secret))
	}
	switch {
	case as == Admin:
		r.Header.Set("Authorization", "token "+s.Cluster.Token)
		cookie(webui.SessionCookie, s.session)
	case as == User && strings.Contains(r.URL.Path, "/api/"):
		r.Header.Set("Authorization", "token "+s.expand("{tokenSecret}"))
	case as == User:
		cookie(webui.SessionCookie, s.expand("{session}"))
	case as == Password:
		r.SetBasicAuth(s.expand("{login}"), password)
	case as == Visitor:
		cookie(webui.LinkCookie+s.expand("{container}"), s.expand("{visit}"))
	}
}

// Submit posts a URL-encoded form. The target may contain fixtures.
func (s *Site) Submit(as Caller, target, form string) Response {
	s.t.Helper()
	return s.do(as, http.MethodPost, s.expand(target),
		http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}, form)
}

func (s *Site) login(name string) (session string) {
	s.t.Helper()
	return s.must(s.Submit(Anonymous, "/login/", "password="+password+"&username="+name)).cookies[webui.SessionCookie]
}

func (s *Site) must(got Response) Response {
	s.t.Helper()
	require.True(s.t, got.OK(), "creating a fixture: %s", got)
	return got
}

// Accepts reports whether a response is the expected one for the route's valid request.
func (r Route) Accepts(got Response) bool {
	if r.Refusal != "" {
		return got.Status < http.StatusInternalServerError && regexp.MustCompile(r.Refusal).MatchString(got.String())
	}
	return got.OK()
}
