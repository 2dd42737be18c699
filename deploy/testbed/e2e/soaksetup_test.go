//go:build e2e && soak

package e2e_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/mirror"
)

const setupHost, setupSite = "kiosc.test", "https://kiosc.test"

// newServer is a machine on which the package has just been installed.
type newServer struct {
	*services
	browser *http.Client
}

func startNewServer(t *testing.T) *newServer {
	s := &newServer{services: startSystemd(t, "d1", "")}
	s.run("dpkg", "--install", s.pack(program(t), "1.0.0"))
	return s
}

// put creates a file on the machine.
func (s *newServer) put(path string, content []byte) {
	s.Helper()
	cmd := s.inside("sh", "-ec", `mkdir -p "${0%/*}"; umask 077; cat >"$0"`, path)
	cmd.Stdin = strings.NewReader(string(content))
	out, err := cmd.CombinedOutput()
	require.NoError(s, err, "%s", out)
}

func (s *newServer) copy(from, to string) {
	s.Helper()
	content, err := os.ReadFile(from)
	require.NoError(s, err)
	s.put(to, content)
}

// try runs a command and logs what an administrator would see.
func (s *newServer) try(args ...string) (stdout, stderr string, code int) {
	s.Helper()
	var log strings.Builder
	cmd := s.inside(args...)
	cmd.Stderr = &log
	out, _ := cmd.Output()
	s.Logf("%s\n%s%s", strings.Join(args, " "), &log, out)
	return strings.TrimSpace(string(out)), log.String(), cmd.ProcessState.ExitCode()
}

func (s *newServer) must(args ...string) (stdout string) {
	s.Helper()
	stdout, _, code := s.try(args...)
	require.Zero(s, code)
	return stdout
}

// logIn opens a browser in which all names resolve to the machine.
func (s *newServer) logIn(password string, trusted *x509.CertPool) {
	s.Helper()
	jar, err := cookiejar.New(nil)
	require.NoError(s, err)
	s.browser = &http.Client{Jar: jar, Timeout: moment, Transport: &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{RootCAs: trusted},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			_, port, _ := net.SplitHostPort(address)
			return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(s.IP(s.host), port))
		},
	}}
	form := url.Values{"username": {"admin"}, "password": {password}, "next": {"/kioscadmin/overview"}}
	request, err := http.NewRequest(http.MethodPost, setupSite+"/login/", strings.NewReader(form.Encode()))
	require.NoError(s, err)
	request.Header = http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "Origin": {setupSite}}
	response, err := s.browser.Do(request)
	require.NoError(s, err)
	defer response.Body.Close()
	require.Equal(s, http.StatusOK, response.StatusCode)
	require.Equal(s, setupSite+"/kioscadmin/overview", response.Request.URL.String())
}

// visit waits until a URL shows a text, and returns the host that has served it.
func (s *newServer) visit(address, want string) (host string) {
	s.Helper()
	(&testbed.Client{TB: s.TB}).WaitWhile(2*appPatience, func() string {
		request, err := http.NewRequest(http.MethodGet, address, nil)
		require.NoError(s, err)
		request.Header.Set("Accept", "text/html")
		response, err := s.browser.Do(request)
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		host = response.Request.URL.Host
		if response.StatusCode == http.StatusOK && strings.Contains(string(body), want) {
			return ""
		}
		return response.Request.URL.String() + ": " + response.Status + ": " + string(body)
	})
	return host
}

// openDemo starts the demo app, and returns the host that serves it.
func (s *newServer) openDemo() (host string) {
	s.Helper()
	s.must("kiosc", "project", "create", "Mice", "--owner", "admin")
	id := s.must("kiosc", "app", "create", "Mice", "--title", "Demo", "--repository", "kiosc/demo", "--tag", "1",
		"--container-port", "8080", "--quiet")
	s.must("kiosc", "app", "start", id)
	return s.visit(setupSite+"/containers/proxy/"+id+"/request", `"X-Forwarded-User"`)
}

// awaitFindings waits until "kiosc doctor" reports exactly these checks.
func (s *newServer) awaitFindings(want ...string) {
	s.Helper()
	defer s.try("kiosc", "doctor")
	slices.Sort(want)
	(&testbed.Client{TB: s.TB}).WaitWhile(moment, func() string {
		out, _ := s.inside("kiosc", "doctor", "--json").Output() // findings change the exit code
		var report struct {
			Checks []struct{ Code, Status string }
		}
		require.NoError(s, json.Unmarshal(out, &report))
		var found []string
		for _, check := range report.Checks {
			// The testbed's Docker data directory is outside the machine's file system.
			if check.Status != "ok" && check.Code != "disk-space" {
				found = append(found, check.Code)
			}
		}
		if slices.Sort(found); slices.Equal(found, want) {
			return ""
		}
		return "doctor reports " + strings.Join(found, ", ")
	})
}

func (s *newServer) selfSigned() *x509.CertPool {
	return trust(s, []byte(s.run("find", "/var/lib/kiosc", "-name", "web.crt", "-exec", "cat", "{}", "+")))
}

func trust(t testing.TB, certificates []byte) *x509.CertPool {
	pool := x509.NewCertPool()
	require.True(t, pool.AppendCertsFromPEM(certificates))
	return pool
}

// TestSoak_SetupWithACME first runs behind a firewall that keeps the CA out.
func TestSoak_SetupWithACME(t *testing.T) {
	s := startNewServer(t)
	ca := testbed.StartPebble(t, testbed.PebbleOptions{Host: s.IP(testbed.Root), HTTPPort: 80, TLSPort: 443})
	ca.Lead(setupHost, s.IP(s.host))
	s.copy(ca.CAFile, "/root/ca.pem")
	setup := []string{"env", "KIOSC_ACME_CA_FILE=/root/ca.pem", "kiosc", "setup", "--url", setupSite,
		"--acme-directory", ca.Directory, "--acme-accept-terms", "--acme-email", "admin@kiosc.test"}

	rule := " INPUT -s " + s.IP(testbed.Root) + " -p tcp --dport 443 -j REJECT"
	s.run(strings.Fields("iptables -w 5 -I" + rule)...)
	_, log, code := s.try(setup...)
	require.Equal(t, 1, code)
	require.Contains(t, log, "the CA has issued no certificate")
	s.run(strings.Fields("iptables -w 5 -D" + rule)...)

	s.logIn(s.must(setup...), ca.Roots())
	require.Equal(t, setupHost+":1443", s.openDemo())
	s.must(setup...)
	require.Equal(t, 1, strings.Count(ca.Output(), "Issued certificate"))
	s.awaitFindings("single-manager", "backups-local", "store-local", "mail-server", "app-subdomains")
}

// TestSoak_SetupBehindNginx answers the questions in a terminal, with the defaults where there are any.
func TestSoak_SetupBehindNginx(t *testing.T) {
	s := startNewServer(t)
	cert, key := testbed.MakeCertificate(t, setupHost)
	s.put("/etc/ssl/kiosc/cert.pem", cert)
	s.put("/etc/ssl/kiosc/key.pem", key)
	s.copy("../../examples/nginx.conf", "/etc/nginx/conf.d/kiosc.conf")
	s.run("sed", "-i", "s/kiosc.example.org/"+setupHost+"/", "/etc/nginx/conf.d/kiosc.conf")
	s.run("nginx")

	terminal := s.inside("script", "--quiet", "--return", "--command", "kiosc setup", "/dev/null")
	terminal.Stdin = strings.NewReader(setupSite + "\nproxy\n" + strings.Repeat("\n", 7))
	dialog, err := terminal.CombinedOutput()
	t.Logf("%s", dialog)
	require.NoError(t, err)
	require.Contains(t, string(dialog), "for apps, "+setupSite+":1443 to 127.0.0.1:8080")
	password := regexp.MustCompile(`shown only once:\s+(\S+)`).FindSubmatch(dialog)
	require.NotNil(t, password)

	s.logIn(string(password[1]), trust(t, cert))
	require.Equal(t, setupHost+":1443", s.openDemo())
	s.awaitFindings("single-manager", "backups-local", "store-local", "mail-server", "app-subdomains",
		"web-certificate") // unknown, because it is the proxy's
}

// TestSoak_SetupWithS3 first has a wrong key, then a wrong bucket. It uses subdomains and a self-signed certificate.
func TestSoak_SetupWithS3(t *testing.T) {
	s := startNewServer(t)
	server := testbed.StartS3(t, s.IP(testbed.Root), "kiosc")
	s.copy(server.CAFile, "/root/s3.pem")
	setup := func(secret, backups string) []string {
		return []string{"env", "AWS_ENDPOINT_URL=" + server.Endpoint, "AWS_CA_BUNDLE=/root/s3.pem",
			"AWS_ACCESS_KEY_ID=" + server.AccessKey, "AWS_SECRET_ACCESS_KEY=" + secret,
			"kiosc", "setup", "--url", setupSite, "--tls-self-signed", "--app-domain", "kiosc-apps.test",
			"--store", "s3://kiosc/store", "--backups-dir", backups}
	}
	_, log, code := s.try(setup("a wrong secret", "s3://kiosc/backups")...)
	require.Equal(t, 1, code)
	require.Contains(t, log, "rejected the secret key")
	_, log, code = s.try(setup(server.SecretKey, "s3://missing/backups")...)
	require.Equal(t, 1, code)
	require.Contains(t, log, "the backup failed")

	password, log, code := s.try(setup(server.SecretKey, "s3://kiosc/backups")...)
	require.Zero(t, code)
	require.NotContains(t, log, server.SecretKey)
	backups, err := filepath.Glob(filepath.Join(server.Dir, "kiosc", "backups", "*"))
	require.NoError(t, err)
	require.NotEmpty(t, backups)
	require.FileExists(t, filepath.Join(server.Dir, "kiosc", "store", "kiosc-store-unused.json"))

	s.logIn(password, s.selfSigned())
	require.Regexp(t, `^[0-9a-f]{32}\.kiosc-apps\.test$`, s.openDemo())
	s.awaitFindings("single-manager", "mail-server", "tls-self-signed")
}

// TestSoak_SetupThenDeploy builds an environment within the default limits, egress policy and image allow list.
func TestSoak_SetupThenDeploy(t *testing.T) {
	s := startNewServer(t)
	image := filepath.Join(t.TempDir(), "base.tar")
	out, err := exec.Command("docker", "save", "--output", image, "debian:13-slim").CombinedOutput()
	require.NoError(t, err, "%s", out)
	s.Docker(s.host, "load", "--input", image)
	listener, err := net.Listen("tcp", s.IP(testbed.Root)+":0")
	require.NoError(t, err)
	m := mirror.New(t, listener)
	m.Start()
	m.AddWheel(mirror.Package{Name: "greet", Version: "1.0", Files: map[string]string{"greet.py": "text = 'v1.0'"}})

	s.logIn(s.must("kiosc", "setup", "--url", setupSite, "--tls-self-signed"), s.selfSigned())
	s.must(append([]string{"kiosc", "settings", "set"}, m.Settings()...)...)
	s.must("kiosc", "project", "create", "Mice", "--owner", "admin")
	s.put("/root/greeter/requirements.txt", []byte("flask\ngreet\n"))
	s.put("/root/greeter/app.py",
		[]byte("import flask, greet\napp = flask.Flask(__name__)\napp.get('/')(lambda: 'greet ' + greet.text)\n"))
	lines := strings.Split(s.must("kiosc", "deploy", "/root/greeter", "--project", "Mice", "--wait=15m"), "\n")
	s.visit(lines[len(lines)-1], "greet v1.0")
	s.awaitFindings("single-manager", "backups-local", "store-local", "mail-server", "app-subdomains",
		"tls-self-signed")
}
