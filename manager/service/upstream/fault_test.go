package upstream_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/service/upstream"
)

func TestFaultsChangeNothing(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	good := usual()
	s.mustSync(good.serve(t), options)
	before, raw := s.tree(), good.json()
	reply := func(body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }
	}
	status := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code); w.Write(raw) }
	}
	changed := func(from, to string) http.HandlerFunc {
		require.Contains(t, string(raw), from)
		return reply(strings.Replace(string(raw), from, to, 1))
	}
	var sent atomic.Int32
	cases := []struct {
		name, want string
		handler    http.HandlerFunc
	}{
		{"500", "status 500", status(500)},
		{"401", "rejected the secret", status(401)},
		{"404", "API was not found", status(404)},
		{"406", "does not support any of the versions", status(406)},
		{"cut off", "truncated", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", fmt.Sprint(len(raw)))
			w.Write(raw[:len(raw)/2])
		}},
		{"cut off, without a length", "truncated", reply(string(raw[:len(raw)-3]))},
		{"hung up", "is unreachable", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }},
		{"not JSON", "not in SODAR's JSON format", reply("<html>Welcome</html>")},
		{"a list", "must not be of type array", reply("[]")},
		{"nothing", "truncated", reply("")},
		{"null", "the users or the projects are missing", reply("null")},
		{"no users", "the users or the projects are missing", reply(`{"projects":{}}`)},
		{"no projects", "the users or the projects are missing", reply(`{"users":{}}`)},
		{"two answers", "trailing data", reply(string(raw) + string(raw))},
		{"a stray first byte", "not in SODAR's JSON format", reply("\xff" + string(raw))},
		{"a wrong type", `must not be of type number`, changed(`"title":"Mice"`, `"title":7`)},
		{"100 MiB", "larger than 64 MiB", func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Length", fmt.Sprint(100<<20))
			w.Write([]byte(`{"users":{`))
		}},
		{"200 MiB, without a length", "larger than 64 MiB", func(w http.ResponseWriter, r *http.Request) {
			piece := make([]byte, 1<<20)
			for range 200 {
				if _, err := w.Write(piece); err != nil {
					return
				}
				sent.Add(1)
			}
		}},
		{"elsewhere", "redirects to another URL", func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "http://localhost:1"+r.URL.Path, http.StatusFound)
		}},
		{"in a circle", "redirects to another URL", func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, r.URL.String(), http.StatusFound)
		}},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			summary, err := s.sync(serveHTTP(t, c.handler), options)
			require.Error(t, err, summary)
			require.Contains(t, err.Error(), c.want)
			require.NotContains(t, err.Error(), "the-secret")
			require.Contains(t, s.result().Error, c.want)
			require.Equal(t, before, s.tree())
		})
	}
	// The kernel's socket buffers take up to 36 MiB beyond the 64 MiB that are read.
	require.Less(t, sent.Load(), int32(110), "no more is read than may be")
	s.mustSync(good.serve(t), options)
	require.Empty(t, s.result().Error, "and then all is well")
}

// TestOddEntries_AreLeftOut has one entry of an answer that can't be used, beside a new project, a role that was taken
// away and a user who was deactivated.
func TestOddEntries_AreLeftOut(t *testing.T) {
	t.Parallel()
	mice := func(a *answer) m { return a.projects[id("Mice")].(m) }
	odd := func(a *answer) m { return a.project("Odd", "Lab/", "mona@ACME=owner", "otto@ACME=guest") }
	for _, c := range []struct {
		name, kind, entry, reason string
		spoil                     func(a *answer)
	}{
		{"an unknown kind of project", "project", "Odd", "neither a project nor a category", func(a *answer) {
			odd(a)["type"] = "FOLDER"
		}},
		{"a project without a UUID", "project", "Odd", "no UUID", func(a *answer) {
			a.projects["odd"] = odd(a)
			delete(a.projects, id("Odd"))
		}},
		{"a category that isn't there", "project", "Odd", "Its category is missing", func(a *answer) {
			odd(a)["parent_uuid"] = id("ghost")
		}},
		{"a project in a project", "project", "Odd", "parent is not a category", func(a *answer) {
			odd(a)["parent_uuid"] = id("Mice")
		}},
		{"a category in itself", "project", "Odd", "form a cycle", func(a *answer) {
			a.project("Round/", "Round/", "mona@ACME=owner")
			odd(a)["parent_uuid"] = id("Round/")
		}},
		{"no roles", "project", "Odd", "has no roles", func(a *answer) { odd(a)["roles"] = m{} }},
		{"two owners", "role", "otto@ACME in Odd", "one owner", func(a *answer) {
			setRoles(odd(a), "odd", "mona@ACME=owner", "otto@ACME=owner")
		}},
		{"a user twice", "role", "otto@ACME in Odd", "a lower role", func(a *answer) {
			odd(a)["roles"].(m)[id("again")] = m{"user": "otto@ACME", "role": "project contributor"}
		}},
		{"a role without a user", "role", " in Odd", "The user or the role is missing", func(a *answer) {
			odd(a)["roles"].(m)[id("again")] = m{"user": "", "role": "project contributor"}
		}},
		{"public access", "public access", "Odd", "must be a role or null", func(a *answer) {
			odd(a)["public_access"] = m{}
		}},
		{"a user without a name", "user", id("nobody"), "no name", func(a *answer) {
			a.user("nobody", "acme")["username"] = ""
		}},
		{"two users of one name", "user", "mona@ACME", "same name", func(a *answer) {
			a.user("mona 2", "acme")["username"] = "mona@ACME"
		}},
		{"two users whose names differ in case", "user", "MONA@ACME", "only in case", func(a *answer) {
			a.user("MONA@ACME", "acme")
		}},
		{"a user with two UUIDs", "user", "ida", "two UUIDs", func(a *answer) {
			a.user("ida", "acme")["sodar_uuid"] = id("other")
		}},
		{"a local category", "project", "Clash", "A local category has the same path", func(a *answer) {
			a.project("Clash/", "", "mona@ACME=owner")
			a.project("Below", "Clash/", "mona@ACME=owner")
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSite(t)
			s.do(&state.ProjectCreated{
				Project: state.Project{ID: "own", Title: "Clash", Type: state.TypeCategory},
				Owner:   id("admin"),
			})
			a := usual()
			url := a.serve(t)
			s.mustSync(url, options)
			a.mu.Lock()
			setRoles(mice(a), id("Mice"), "mona@ACME=owner", "otto@ACME=contributor")
			a.users[id("otto@ACME")].(m)["is_active"] = false
			a.project("New", "Lab/", "mona@ACME=owner")
			c.spoil(a)
			a.mu.Unlock()
			s.mustSync(url, options)

			require.Equal(t, map[string]state.Role{"mona@ACME": state.Owner, "otto@ACME": state.Contributor},
				s.roles("Lab / Mice"))
			otto, _ := s.user("otto@ACME")
			require.False(t, otto.Active)
			_, there := s.project("Lab / New")
			require.True(t, there)
			skips := only(s.result().Skips, c.kind)
			require.True(t, slices.ContainsFunc(skips, func(skip state.UpstreamSkip) bool {
				return skip.Name == c.entry && strings.Contains(skip.Reason, c.reason)
			}), "%+v", s.result().Skips)
		})
	}
}

// deep is an answer with as many categories in each other.
func deep(levels int) *answer {
	a := newAnswer()
	a.user("mona@ACME", "acme")
	parent := ""
	for i := range levels {
		title := fmt.Sprint("Category ", i, "/")
		a.project(title, parent, "mona@ACME=owner")
		parent = title
	}
	a.project("Low", parent, "mona@ACME=owner")
	return a
}

func TestAsDeepAsAKioscGoes(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.mustSync(deep(state.MaxDepth).serve(t), options)
	require.Zero(t, s.result().Skipped)
	require.Len(t, s.tree(), state.MaxDepth+1)
	s.mustSync(deep(state.MaxDepth+1).serve(t), options)
	require.Contains(t, s.result().Skips[0].Reason, "nested more than 32 levels")
	require.Len(t, s.tree(), state.MaxDepth+2, "the project stays where it was")
}

func TestRedirectsOnTheSameSite(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	raw := usual().json()
	s.mustSync(serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("there") {
			http.Redirect(w, r, r.URL.EscapedPath()+"?there=1", http.StatusPermanentRedirect)
			return
		}
		w.Write(raw)
	}), options)
}

func TestOlderVersionsAreSpoken(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	var asked []string
	raw := usual().json()
	_, err := s.sync(serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		require.Equal(t, upstream.Path+"the-secret%2Fof%20the%20site", r.URL.EscapedPath())
		asked = append(asked, r.Header.Get("Accept"))
		if !strings.HasSuffix(asked[len(asked)-1], "version=1.0") {
			w.WriteHeader(http.StatusNotAcceptable)
			return
		}
		w.Write(raw)
	}), options)
	require.NoError(t, err)
	require.Equal(t, []string{upstream.ContentType("2.1"), upstream.ContentType("2.0"), upstream.ContentType("1.0")},
		asked)
}

func TestASlowSiteIsGivenUp(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	defer close(release)
	url := serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, `{"users":{`)
		w.(http.Flusher).Flush()
		select {
		case <-release:
		case <-r.Context().Done():
		}
	})
	_, err := upstream.Source{URL: url, Secret: secret, Timeout: 100 * time.Millisecond}.Fetch(context.Background(),
		func(string) {})
	require.ErrorContains(t, err, "did not respond in time")
}

func TestTLS(t *testing.T) {
	t.Parallel()
	var reached atomic.Int32
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		reached.Add(1)
		w.Write(usual().json())
	}))
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	server.StartTLS()
	defer server.Close()
	fetch := func(s upstream.Source) error {
		s.Secret = secret
		_, err := s.Fetch(context.Background(), func(cause string) { require.NotContains(t, cause, "the-secret") })
		return err
	}
	require.ErrorContains(t, fetch(upstream.Source{URL: server.URL}), "untrusted TLS certificate")
	require.Zero(t, reached.Load(), "the secret wasn't given to it")
	ca := x509.NewCertPool()
	ca.AddCert(server.Certificate())
	require.NoError(t, fetch(upstream.Source{URL: server.URL, CAs: ca}))
	require.ErrorContains(t, fetch(upstream.Source{
		URL: strings.Replace(server.URL, "127.0.0.1", "localhost", 1),
		CAs: ca,
	}), "untrusted TLS certificate",
		"of another name")
	require.ErrorContains(t, fetch(upstream.Source{URL: "http://sodar.example.org"}), "unencrypted")
	require.ErrorContains(t, fetch(upstream.Source{URL: "https://user:pw@sodar.example.org"}),
		"URL of the upstream site")
	require.ErrorContains(t, fetch(upstream.Source{URL: "http://127.0.0.1:1"}), "is unreachable")
}

func FuzzParse(f *testing.F) {
	f.Add(usual().json())
	f.Add([]byte(`{"users":{},"projects":{}}`))
	f.Add([]byte(`{"users":{"11111111-1111-4111-8111-111111111111":{"username":"a","groups":null}},"projects":{"22222222-2222-4222-8222-222222222222":` +
		`{"type":"CATEGORY","parent_uuid":"22222222-2222-4222-8222-222222222222","level":"READ_ROLES","roles":{}}}}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		_, err := upstream.Parse(raw)
		if err != nil && fault.CodeOf(err) != fault.Conflict {
			t.Fatalf("not a sentence for people: %v", err)
		}
	})
}

func TestSync_SanitizesInvalidText(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	body := strings.Replace(string(usual().json()), `"title":"Mice"`, `"title":"M`+"\xe4"+`use\u0000"`, 1)
	s.mustSync(serveHTTP(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }), options)
	require.Contains(t, fmt.Sprint(s.tree()), "M\uFFFDuse\uFFFD")
}
