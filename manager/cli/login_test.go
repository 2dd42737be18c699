package cli_test

import (
	"bufio"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/cli"
	"kiosc/manager/service/people"
)

// newLaptop returns a site whose terminal has only an empty home directory, and the path of the credentials file.
func newLaptop(t *testing.T) (*testSite, string) {
	s, home := newSiteAlone(t), t.TempDir()
	s.environment = []string{"HOME=" + home}
	return s, filepath.Join(home, ".config", "kiosc", "credentials.json")
}

// login runs "kiosc login" while the owner approves or denies the request.
func (s *testSite) login(approve bool, args ...string) (stderr string, code int) {
	r, w := io.Pipe()
	defer r.Close()
	exited := make(chan int, 1)
	go func() {
		defer w.Close()
		exited <- cli.Run(append([]string{"login"}, args...), s.environment, nil, io.Discard, w)
	}()
	for lines := bufio.NewScanner(r); lines.Scan(); {
		stderr += lines.Text() + "\n"
		if _, request, found := strings.Cut(lines.Text(), people.DeviceLoginPath); found {
			owner, err := s.Service.People.BySession(s.Sessions["owner"])
			require.NoError(s.T, err)
			require.NoError(s.T, s.Service.People.DecideDeviceLogin(s.T.Context(), owner, request, approve))
		}
	}
	return stderr, <-exited
}

func (s *testSite) mustLogin(args ...string) string {
	s.T.Helper()
	stderr, code := s.login(true, args...)
	require.Zero(s.T, code, stderr)
	require.NotContains(s.T, stderr, auth.TokenPrefix)
	return stderr
}

func (s *testSite) loginTokens() (ids []string) {
	tokens, err := s.Service.People.TokensOf(auth.Operator(), "owner")
	require.NoError(s.T, err)
	for _, token := range tokens {
		if strings.HasPrefix(token.Name, "kiosc login") {
			ids = append(ids, token.ID)
		}
	}
	return ids
}

// withEnv returns a copy of the site whose terminal has additional variables.
func (s *testSite) withEnv(variables ...string) *testSite {
	other := *s
	other.environment = append(variables, s.environment...)
	return &other
}

func TestLogin_SavesTokenUntilLogout(t *testing.T) {
	s, file := newLaptop(t)
	for _, given := range []string{s.addr + "/", strings.TrimPrefix(s.addr, "http://"), s.addr + "/login/?next=/#top"} {
		require.Contains(t, s.mustLogin(given), "Logged in to "+s.addr+" as owner.")
		require.Contains(t, s.ok("project", "ls"), "Mice")
		require.Len(t, s.loginTokens(), 1, "the previous token is revoked")
	}
	require.Contains(t, s.ok("__complete", "project", "show", ""), "Mice")
	require.NoError(t, os.Chmod(file, 0o644))
	s.mustLogin("--scope", "read")
	info, err := os.Stat(file)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
	require.Contains(t, s.refused(1, "project", "rm", "Mice"), "scope")

	stderr, code := s.login(false)
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "denied")
	require.Contains(t, s.ok("project", "ls"), "Mice")

	s.ok("logout")
	require.Empty(t, s.loginTokens())
	left, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NotContains(t, string(left), auth.TokenPrefix)
	require.Contains(t, s.refused(0, "logout"), "not logged in")
}

func TestLogin_RevokedOnTheSite(t *testing.T) {
	s, _ := newLaptop(t)
	s.mustLogin(s.addr)
	s.Do(&state.TokenDeleted{ID: s.loginTokens()[0], User: s.Users["owner"]})
	require.Contains(t, s.refused(1, "project", "ls"), "kiosc login "+s.addr)
	require.Contains(t, s.refused(0, "logout"), "Logged out")
}

func TestLogin_VariablesAndFlagsTakePrecedence(t *testing.T) {
	s, _ := newLaptop(t)
	s.mustLogin(s.addr)
	require.Contains(t, s.withEnv("KIOSC_ADDR="+s.addr+"/").ok("project", "ls"), "Mice")
	s.refused(1, "user", "ls")
	s.withEnv("KIOSC_TOKEN="+s.Token(s.Users["root"], state.ScopeAll, "")).ok("user", "ls")

	f := newFake(t)
	f.answer("GET /kioscadmin/api/users/list", "[]")
	other := httptest.NewServer(f)
	defer other.Close()
	s.ok("user", "ls", "--data-dir", f.dir)
	s.withEnv("KIOSC_ADDR="+other.URL).ok("user", "ls")
	require.Contains(t, s.refused(2, "logout", other.URL), s.addr)
	require.Len(t, f.requests(), 2)
	for _, request := range f.requests() {
		require.Empty(t, request.auth, "the token goes only to its own site")
	}
}

func TestLogin_PrivateCAAndUnreachableSite(t *testing.T) {
	s, _ := newLaptop(t)
	target, err := url.Parse(s.addr)
	require.NoError(t, err)
	front := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(target))
	defer front.Close()
	require.Contains(t, s.refused(1, "login", front.URL), "KIOSC_CA_FILE")
	ca := filepath.Join(t.TempDir(), "ca.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw})
	require.NoError(t, os.WriteFile(ca, certificate, 0o600))
	s.mustLogin(s.addr)
	s.withEnv("KIOSC_CA_FILE=" + ca).mustLogin(front.URL)
	require.Contains(t, s.ok("project", "ls"), "Mice", "the CA is remembered")

	front.Close()
	require.Contains(t, s.refused(1, "logout"), "--force")
	require.Contains(t, s.refused(0, "logout", "--force"), "not revoked")
	require.Contains(t, s.withEnv("KIOSC_ADDR="+s.addr).ok("project", "ls"), "Mice", "the other login stays")
}

func TestLogin_ExplainsBadInput(t *testing.T) {
	s, file := newLaptop(t)
	for _, args := range [][]string{{}, {""}, {"ftp://localhost"}, {"https:/localhost"}, {"http://a:b@localhost"},
		{"two words"}, {s.addr, "--ttl", "1ms"}, {s.addr, "--scope", "root"}} {
		s.refused(2, append([]string{"login"}, args...)...)
	}
	require.Contains(t, s.refused(1, "login", strings.Replace(s.addr, "http", "https", 1)), "does not use HTTPS")

	f := newFake(t)
	other := httptest.NewServer(f)
	defer other.Close()
	require.Contains(t, s.refused(1, "login", other.URL), "older version")
	const start = "POST /api/auth/device/start"
	for _, body := range []string{"<html>", "{}", `{"verification_url":"file:///missing"}`} {
		f.answer(start, body)
		require.Contains(t, s.refused(1, "login", other.URL), "not a Kiosc site")
	}
	f.serve(start, http.RedirectHandler(s.addr, http.StatusPermanentRedirect).ServeHTTP)
	require.Contains(t, s.refused(1, "login", other.URL), "redirects to "+s.addr)
	require.NoFileExists(t, file)
}

func TestLogin_DamagedCredentials(t *testing.T) {
	s, file := newLaptop(t)
	s.mustLogin(s.addr)
	for _, content := range []string{"", `{"sites":`, `{"sites":null}`, `{"current":"` + s.addr + `"}`} {
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		for _, args := range [][]string{{"project", "ls"}, {"logout"}, {"login", s.addr}} {
			require.Contains(t, s.refused(1, args...), file+" is damaged")
		}
	}
	s.withEnv("KIOSC_ADDR="+s.addr, "KIOSC_TOKEN="+s.Token(s.Users["owner"], state.ScopeAll, "")).ok("project", "ls")
}
