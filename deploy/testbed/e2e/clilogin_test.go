//go:build e2e

package e2e_test

import (
	"context"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/openid"
)

// TestCLILogin_OpenIDBehindLoadBalancer sends the requests of the CLI and the browser to two managers in turn.
func TestCLILogin_OpenIDBehindLoadBalancer(t *testing.T) {
	t.Parallel()
	p := openid.Start(t)
	p.Set(openid.User{ID: "u1", Name: "ana", Groups: []string{"demo"}})
	k := testbed.StartCluster(t, testbed.Options{Managers: 2, Shared: true, ManagerEnv: []string{"ENABLE_OIDC=true",
		"SOCIAL_AUTH_OIDC_OIDC_ENDPOINT=" + p.Issuer, "SOCIAL_AUTH_OIDC_KEY=" + openid.ClientID,
		"SOCIAL_AUTH_OIDC_SECRET=" + openid.Secret, "SOCIAL_AUTH_OIDC_USERNAME_KEY=preferred_username",
		"KIOSC_OIDC_GROUPS_CLAIM=groups",
		`KIOSC_OIDC_GROUP_ROLES=[{"group": "demo", "project": "Demo", "role": "contributor"}]`}})
	var turn atomic.Int32
	balancer := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: k.Manager(1 + int(turn.Add(1)%2)).Addr})
		r.Out.Host = r.In.Host
	}})
	t.Cleanup(balancer.Close)
	p.Allow(balancer.URL + "/social/complete/oidc/")
	b, l := open(t, balancer.URL), newLaptop(t, k)

	finish := l.login(b)
	b.do(chromedp.Click("#openid"), chromedp.WaitVisible("#username"), chromedp.SendKeys("#username", "ana"),
		chromedp.SendKeys("#password", openid.Password), chromedp.Click("#login"), chromedp.WaitVisible("#user-code"))
	code := eval[string](b, `document.querySelector("#user-code").innerText`)
	b.shot("cli-login")
	b.fetches("scripts cannot read the page", `fetch(location.href).then((r) => r.status === 403)`)
	b.do(chromedp.Click("#f-confirmed"), chromedp.Click("[value=approve]"))
	b.until("the token is listed", `document.querySelector("main table")?.innerText.includes("kiosc login")`)
	output, err := finish()
	require.NoError(t, err, output)
	require.Contains(t, output, "this code: "+code+"\n")
	k.Wait(time.Minute, "commands use the login", func() bool {
		out, _ := l.command("project", "ls").Output()
		return strings.Contains(string(out), "Demo")
	})

	b.visit("/account/")
	b.do(chromedp.SetValue("#f-language", "de"), submit("#f-language"))
	b.until("pages are German", `document.documentElement.lang === "de"`)
	finish = l.login(b)
	b.shot("cli-login-de")
	b.do(chromedp.EmulateViewport(320, 800), chromedp.Click("[value=approve]"), chromedp.WaitVisible("#e-confirmed"))
	b.shot("cli-login-de-phone")
	require.Empty(t, eval[[]string](b, outside))
	b.do(chromedp.Click("[value=deny]"))
	output, err = finish()
	require.Error(t, err)
	require.Contains(t, output, "denied")

	require.NoError(t, l.command("logout").Run())
	k.Wait(time.Minute, "the token is revoked", func() bool {
		return !strings.Contains(k.CLI("token", "ls", "--user", "ana"), "kiosc login")
	})
}

// laptop runs the CLI with a temporary home directory, and a browser command that records its URL.
type laptop struct {
	k    *testbed.Cluster
	ctx  context.Context
	home string
}

func newLaptop(t *testing.T, k *testbed.Cluster) laptop {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	l := laptop{k, ctx, t.TempDir()}
	require.NoError(t, os.WriteFile(filepath.Join(l.home, "browser"), []byte("#!/bin/sh\necho \"$1\" >~/url\n"), 0o700))
	return l
}

func (l laptop) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(l.ctx, l.k.Binary(), args...)
	cmd.Env = []string{"HOME=" + l.home, "BROWSER=" + filepath.Join(l.home, "browser")}
	return cmd
}

// login starts "kiosc login" and opens its URL. finish waits for the command to exit.
func (l laptop) login(b *browser) (finish func() (string, error)) {
	var output strings.Builder
	cmd, recorded := l.command("login", b.base), filepath.Join(l.home, "url")
	cmd.Stderr = &output
	require.NoError(b, cmd.Start())
	var page []byte
	l.k.Wait(time.Minute, "the browser is opened", func() bool {
		page, _ = os.ReadFile(recorded)
		return len(page) > 0
	})
	require.NoError(b, os.Remove(recorded))
	b.to(strings.TrimSpace(string(page)))
	return func() (string, error) {
		err := cmd.Wait()
		return output.String(), err
	}
}
