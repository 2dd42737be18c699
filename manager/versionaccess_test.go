package manager_test

import (
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager"
	"kiosc/manager/client"
	"kiosc/manager/service/sharing"
	"kiosc/manager/service/versions"
)

// versionSite runs a test in each way to serve apps, on a site whose setting for public versions can change.
func versionSite(t *testing.T, test func(t *testing.T, n *node)) {
	t.Parallel()
	for name, hosts := range appLayouts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := bootstrapped(t, hosts, func(cfg *manager.Config) {
				cfg.Site.ShareLinks = true
				cfg.With = func(values map[string]string) (manager.Config, map[string]msg.Text) {
					now := *cfg
					now.Site.PublicVersions = values["KIOSC_PUBLIC_VERSIONS"] == "true"
					return now, nil
				}
			})
			n.host(&simhost.Host{Name: "d1", Accept: greeter})
			test(t, n)
		})
	}
}

func (n *node) allowPublic(value string) {
	require.NoError(n, n.m.Propose(n.Context(),
		&state.SettingsSet{Settings: []state.Setting{{Name: "KIOSC_PUBLIC_VERSIONS", Value: value}}}))
}

// frozen adds a version of an image that needs no archive.
func (n *node) frozen(mode spec.Mode) (id string) {
	id = uuid.NewString()
	require.NoError(n, n.m.Propose(n.Context(), &state.VersionPublished{
		ID:      id,
		Project: n.demo(),
		Version: state.Version{Name: "v1", User: "admin", At: time.Now().UTC()},
		Spec: spec.Spec{Title: "Radium", Repository: spec.DemoRepository, Tag: spec.OwnImageTag, Port: 80, Timeout: 60,
			InactivityDays: 7, Instances: mode},
	}))
	return id
}

func (n *node) stateOf(id string) string {
	var now described
	require.NoError(n, n.ask("GET /containers/api/detail/"+id, nil, &now))
	return now.State
}

// enter does what the loading page does, and returns the URL at which the app responds.
func (b *browser) enter(from string) (app string) {
	b.Helper()
	require.Eventually(b, func() bool {
		app = b.follow(from)
		if !strings.Contains(app, "/lobby/") {
			return true
		}
		_, page := b.send("GET", app, nil)
		_, csrf, _ := strings.Cut(page, `data-csrf="`)
		csrf, _, _ = strings.Cut(csrf, `"`)
		b.send("POST", app, url.Values{"csrf_token": {csrf}})
		return false
	}, soon, 50*time.Millisecond)
	return app
}

// page follows redirects, including that to the login.
func (b *browser) page(to string) (status int, body, at string) {
	b.Helper()
	for range 3 {
		to = b.follow(to)
	}
	got, body := b.send("GET", to, nil)
	return got.StatusCode, body, to
}

func requireClosed(t *testing.T, conn net.Conn) {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(soon))
	_, err := conn.Read(make([]byte, 1))
	late, ok := errors.AsType[net.Error](err)
	require.Error(t, err)
	require.False(t, ok && late.Timeout(), "the connection is still open")
}

func TestPublicVersion_OpensWithoutAnAccountUntilItEnds(t *testing.T) {
	versionSite(t, func(t *testing.T, n *node) {
		id := n.frozen(spec.PerUser)
		permanent, access := siteURL+versions.Path(id), " /containers/api/public/"+id
		limits := map[string]any{"max_visitors": 2, "terms": "Cite us."}
		require.ErrorContains(t, n.ask("PUT"+access, limits, nil), "KIOSC_PUBLIC_VERSIONS")
		n.allowPublic("true")
		b := newBrowser(t, n)
		require.Contains(t, b.follow(permanent), "/login/", "a version is private at first")
		require.NoError(t, n.ask("PUT"+access, limits, &client.PublicAccess{}))

		status, body, _ := b.page(permanent)
		require.Equal(t, 200, status)
		require.Contains(t, body, "Cite us.")
		require.Equal(t, "initial", n.stateOf(id), "a crawler starts nothing")
		got, _ := b.send("POST", permanent, url.Values{})
		require.Equal(t, 400, got.StatusCode)
		accept := func(b *browser, landing string) string {
			got, body := b.send("POST", landing, url.Values{"accepted": {"true"}})
			require.Equal(t, 302, got.StatusCode, body)
			return b.enter(got.Header.Get("Location"))
		}
		app := accept(b, permanent+"?gene=TP53")
		require.True(t, strings.HasSuffix(app, "/?gene=TP53"), app)
		_, body = b.send("GET", app, nil)
		require.Equal(t, `link:public#1, role "", cookies ""`, body)
		for _, path := range []string{"/", "/containers/detail/" + id, "/containers/published/" + n.demo()} {
			require.Contains(t, b.follow(path), "/login/", path)
		}

		// A user without a role comes by a bookmark within the app.
		require.NoError(t, n.ask("POST /kioscadmin/api/users/create",
			map[string]any{"username": "outsider", "password": password}, &struct{}{}))
		outsider := newBrowser(t, n)
		got, _ = outsider.send("POST", siteURL+"/login/", url.Values{"username": {"outsider"}, "password": {password}})
		require.Equal(t, 302, got.StatusCode)
		status, _, landing := outsider.page("/containers/proxy/" + id + "/plot?x=1")
		require.Equal(t, 200, status)
		deep := accept(outsider, landing)
		require.True(t, strings.HasSuffix(deep, "/plot?x=1"), deep)
		_, body = outsider.send("GET", deep, nil)
		require.Contains(t, body, "link:public#2")
		got, _ = newBrowser(t, n).send("POST", permanent, url.Values{"accepted": {"true"}})
		require.Equal(t, 409, got.StatusCode, "it is full")

		var public []client.PublicAccess
		require.NoError(t, n.ask("GET /containers/api/public-versions", nil, &public))
		require.Equal(t, 2, public[0].Visitors)
		admin := newBrowser(t, n)
		admin.logIn("/")
		_, body, _ = admin.page("/timeline/" + n.demo())
		require.Contains(t, body, "public")
		require.NotContains(t, body, "link:public", "visitors cannot fill the timeline")

		conn := b.upgrade(app)
		n.allowPublic("")
		require.Contains(t, b.follow(app), "/login/")
		requireClosed(t, conn)
		n.allowPublic("true")
		require.NoError(t, n.ask("DELETE"+access, nil, nil))
		require.Contains(t, b.follow(app), "/login/")
		status, _, _ = outsider.page(permanent)
		require.Equal(t, 404, status)

		require.NoError(t, n.ask("PUT"+access, limits, &client.PublicAccess{}))
		conn = b.upgrade(accept(b, permanent))
		require.NoError(t, n.m.Propose(t.Context(),
			&state.VersionWithdrawn{ID: id, Reason: "Wrong genome build", At: time.Now().UTC()}))
		requireClosed(t, conn)
		for _, at := range []string{permanent, app, "/containers/proxy/lobby/" + id} {
			status, body, _ = newBrowser(t, n).page(at)
			require.Equal(t, http.StatusGone, status, at)
			require.Contains(t, body, "Wrong genome build", at)
		}
	})
}

func TestVersionLinks_WorkWhileTheVersionSleeps(t *testing.T) {
	versionSite(t, func(t *testing.T, n *node) {
		id := n.frozen("")
		permanent := siteURL + versions.Path(id)
		require.Equal(t, "Versions that respond: 1, that do not respond: 0, that could not be checked: 0",
			n.run("check-versions").Last.Summary.String())
		require.Equal(t, "exited", n.stateOf(id))
		var log []byte
		require.NoError(t, n.ask("GET /containers/api/logs/"+id, nil, &log))
		require.Contains(t, string(log), "Stop [Scheduled check]")

		link := func(review bool) string {
			var made shared
			require.NoError(t, n.ask("POST /containers/api/links/"+id,
				map[string]any{"label": uuid.NewString(), "days": 7, "review": review}, &made))
			return siteURL + made.Link[strings.Index(made.Link, sharing.LinkPath):]
		}
		share, review := link(false), link(true)
		n.running(n.token(), id)
		reviewer := newBrowser(t, n)
		reviewer.send("POST", review, url.Values{})
		app := reviewer.follow(permanent)
		_, body := reviewer.send("GET", app, nil)
		require.Contains(t, body, "link:reviewer")
		status, body, _ := newBrowser(t, n).page(permanent)
		require.Equal(t, 401, status)
		require.Contains(t, body, "Link required")

		member := newBrowser(t, n)
		member.logIn("/")
		require.True(t, strings.HasSuffix(member.enter(permanent+"?next=1"), "/?next=1"))

		require.NoError(t, n.m.Propose(t.Context(),
			&state.VersionWithdrawn{ID: id, Reason: "Retracted", At: time.Now().UTC()}))
		for _, at := range []string{permanent, app, review} {
			status, body, _ = reviewer.page(at)
			require.Equal(t, http.StatusGone, status, at)
			require.Contains(t, body, time.Now().UTC().Format("2006-"), at)
			for _, secret := range []string{"Radium", "Retracted", "Kiosc<"} {
				require.NotContains(t, body, secret, at)
			}
		}
		for b, at := range map[*browser]string{member: permanent, newBrowser(t, n): share} {
			status, body, _ = b.page(at)
			require.Equal(t, http.StatusGone, status, at)
			require.Contains(t, body, "Radium", at)
			require.Contains(t, body, "Retracted", at)
		}
		status, raw := n.send(n.token(), "GET", "/containers/proxy/"+id+"/", nil)
		require.Equal(t, http.StatusGone, status)
		require.Contains(t, string(raw), "Retracted")
	})
}
