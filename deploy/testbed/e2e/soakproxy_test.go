//go:build e2e && soak

package e2e_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/mirror"
	"kiosc/manager/service/apps"
)

const proxyPassword = "pr0xy-pass"

// hospital is a site whose Docker host has no route out and resolves no outside name. The machine internet runs
// Debian's tinyproxy, and has addresses that only this proxy reaches.
type hospital struct {
	*testbed.Cluster
	t   *testing.T
	dir string
	// outside is https://mirror.outside.test. It and inside have certificates of the site's private CA.
	outside, inside *mirror.Server
}

func startHospital(t *testing.T) *hospital {
	h := &hospital{t: t, dir: t.TempDir()}
	h.openssl("site")
	h.Cluster = testbed.StartCluster(t, testbed.Options{
		Managers:   1,
		Agents:     1,
		Spare:      1,
		Nameserver: "127.0.0.1",
		ManagerEnv: []string{"KIOSC_INSTALL_CA_FILE=" + filepath.Join(h.dir, "site.pem")},
	})
	h.startProxy()
	h.outside = h.serve("site", "DNS:mirror.outside.test", outside4+":443")
	h.outside.URL = "https://mirror.outside.test"
	h.inside = h.serve("site", "IP:"+h.Machines.IP(internet), h.Machines.IP(internet)+":8443")
	h.setProxy(proxyPassword)
	return h
}

func (h *hospital) setProxy(password string) {
	h.CLI("settings", "set", "KIOSC_INSTALL_PROXY=http://kiosc:"+password+"@"+h.Machines.IP(internet)+":3128")
}

// openssl creates the files NAME.pem and NAME.key, by default of a CA.
func (h *hospital) openssl(name string, args ...string) {
	cmd := exec.Command("openssl", append([]string{"req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
		"-nodes", "-subj", "/CN=" + name, "-out", name + ".pem", "-keyout", name + ".key", "-addext",
		"keyUsage=critical,digitalSignature,keyCertSign"}, args...)...)
	cmd.Dir = h.dir
	out, err := cmd.CombinedOutput()
	require.NoError(h.t, err, "%s", out)
}

func (h *hospital) serve(ca, name, address string) *mirror.Server {
	h.openssl("server", "-CA", ca+".pem", "-CAkey", ca+".key", "-addext", "subjectAltName="+name, "-addext",
		"basicConstraints=critical,CA:FALSE")
	certificate, err := tls.LoadX509KeyPair(filepath.Join(h.dir, "server.pem"), filepath.Join(h.dir, "server.key"))
	require.NoError(h.t, err)
	var listener net.Listener
	h.Machines.InNetwork(internet, func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	})
	server := mirror.New(h.t, listener)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.StartTLS()
	return server
}

func (h *hospital) startProxy() {
	for name, content := range map[string]string{
		"hosts":  outside4 + " mirror.outside.test\n" + inside4 + " lab.outside.test\n",
		"config": "Port 3128\nTimeout 600\nMaxClients 100\nLogFile \"proxy.log\"\nBasicAuth kiosc " + proxyPassword + "\n",
	} {
		require.NoError(h.t, os.WriteFile(filepath.Join(h.dir, name), []byte(content), 0o644))
	}
	proxy := h.Machines.Command(internet, "unshare", "--mount", "sh", "-ec", `cd "$0"; mount --bind hosts /etc/hosts
		ip address add $1 dev lo; ip address add $2 dev lo; exec tinyproxy -d -c config`, h.dir, outside4, inside4)
	require.NoError(h.t, proxy.Start())
	h.Cleanup(func() {
		_ = proxy.Process.Kill()
		_ = proxy.Wait()
	})
	h.Wait(appPatience, "the proxy listens", func() bool { return strings.Contains(h.proxyLog(), "Accepting") })
}

func (h *hospital) proxyLog() string {
	log, _ := os.ReadFile(filepath.Join(h.dir, "proxy.log"))
	return string(log)
}

func (h *hospital) folder(title string, fields map[string]any) *lockedFolder {
	return newLockedFolder(h.t, &h.Manager(1).Client, h.Binary(), title, fields)
}

func TestSoak_ProxyForInstallCommands(t *testing.T) {
	h := startHospital(t)
	h.outside.AddWheel(mirror.Package{Name: "greet", Version: "1.0", Files: map[string]string{"greet.py": "text = 'pip'"}})
	for name, server := range map[string]*mirror.Server{"outer": h.outside, "inner": h.inside} {
		server.AddRPackage(mirror.CRAN, mirror.Package{Name: name, Version: "1.0"})
	}
	h.CLI("settings", "set", "KIOSC_PYTHON_INDEX_URL="+h.outside.URL+mirror.PythonIndex,
		"KIOSC_CRAN_URL="+h.inside.URL+mirror.CRAN)

	// Only the image trusts the CA of the lab's server.
	h.openssl("lab")
	lab := h.serve("lab", "DNS:lab.outside.test", inside4+":443")
	importAppsImage(h.Cluster, `javascript|nodejs|perl|libperl|python3/dist-packages/([^p]|p[^i])|R/site-library/`)
	id := h.Machines.Docker("d1", "create", "kiosc-e2e/apps:1", "true")
	h.Machines.Docker("d1", "cp", filepath.Join(h.dir, "lab.pem"), id+":/etc/ssl/certs/ca-certificates.crt")
	h.Machines.Docker("d1", "commit", id, "kiosc-e2e/lab:1")

	command := `env; Rscript -e 'install.packages(c("inner", "outer"), "/kiosc-deps", c(Sys.getenv("CRAN"), "` +
		h.outside.URL + mirror.CRAN + `"))'; `
	probes := map[string]string{"lab": "https://lab.outside.test/", "manager": "http://" + h.Manager(1).Addr}
	for name, url := range probes {
		command += fmt.Sprintf(`python -c 'import urllib.request as r; print("%s", r.urlopen("%s").status)' 2>/dev/null; `,
			name, url)
	}
	folder := func(title string) *lockedFolder {
		return h.folder(title, pythonFields("kiosc-e2e/lab",
			map[string]any{"install_command": ": " + title + "; " + command + apps.PipInstallCommand}))
	}
	files := []string{"app.py", greetApp("{os.environ.get('https_proxy')} {os.environ.get('SSL_CERT_FILE')}"),
		"requirements.txt", "greet==1.0\n"}

	h.CLI("project", "update", h.Project(), "--egress", "none")
	restricted := folder("Restricted")
	out := restricted.deploy(files...)
	for _, want := range []string{"Successfully installed greet-1.0", "DONE (inner)", "DONE (outer)", "https_proxy=http",
		"The egress policy blocked a connection to lab.outside.test:443"} {
		require.Contains(t, out, want)
	}
	restricted.awaitResponse(restricted.id(), "None None pip")
	require.Contains(t, h.proxyLog(), "CONNECT mirror.outside.test:443")
	require.NotRegexp(t, "lab.outside|:8443", h.proxyLog())
	require.Empty(t, lab.Requests())

	h.CLI("project", "update", h.Project(), "--egress", "open")
	out += folder("Open").deploy(files...)
	require.Contains(t, out, "lab 200")
	require.Contains(t, out, "Blocked access to "+h.Manager(1).Addr)
	require.NotContains(t, h.proxyLog(), h.Manager(1).Addr)
	require.NotRegexp(t, "kiosc:|"+proxyPassword, strings.ReplaceAll(out, "kiosc: ", ""))
	require.NotContains(t, h.Agent(1).Output()+h.Manager(1).Output(), proxyPassword)

	h.setProxy("expired")
	require.Contains(t, folder("Expired").fail(files...), "The site's proxy requires another login.")
	awaitNoInstallation(h.Cluster)

	h.setProxy(proxyPassword)
	h.Agent(1).Stop()
	h.Agent(1).Install(testbed.Earlier(t, "a3110a68"))
	h.Agent(1).Start()
	h.WaitReady()
	out = h.folder("Old", pythonFields("kiosc-e2e/lab", map[string]any{"install_command": "env; false"})).fail(files...)
	require.Contains(t, out, "PIP_INDEX_URL=")
	require.NotRegexp(t, "(?i)_proxy=|"+proxyPassword, out, "an old agent cannot filter, so it must not use the proxy")
}

// TestSoak_ProxyForEnvironments runs micromamba, uv and R on an image without certificates.
func TestSoak_ProxyForEnvironments(t *testing.T) {
	h := startHospital(t)
	out, err := exec.Command("sh", "-c", `docker save debian:13-slim | docker -H "$0" load`,
		"unix://"+h.Machines.Socket("d1")).CombinedOutput()
	require.NoError(t, err, "%s", out)
	h.CLI(append([]string{"settings", "set"}, h.outside.Settings()...)...)
	h.CLI("project", "update", h.Project(), "--egress", "none")

	t.Run("Python", func(t *testing.T) {
		h.t = t
		h.outside.AddWheel(mirror.Package{Name: "kiosc-greet", Version: "1.0",
			Files: map[string]string{"greet.py": "text = 'from PyPI'"}})
		h.outside.AddConda("bioconda", mirror.Package{Name: "kiosc-tool", Version: "1.0",
			Files: map[string]string{"bin/kiosc-tool": "#!/bin/sh\necho from Bioconda\n"}})
		f := h.folder("Python", map[string]any{})
		f.deploy("environment.yml", "dependencies: [flask, kiosc-tool, pip: [kiosc-greet]]", "app.py",
			`import flask, greet, os, subprocess
app = flask.Flask(__name__)
app.get("/")(lambda: f"{os.environ.get('https_proxy')} {greet.text} {subprocess.getoutput('kiosc-tool')}")`)
		f.awaitResponse(f.id(), "None from PyPI from Bioconda")
		const unlisted = "dependencies: [flask, pip: ['https://lab.outside.test/a-1-py3-none-any.whl']]"
		require.Contains(t, f.fail("environment.yml", unlisted),
			"The egress policy blocked a connection to lab.outside.test:443")
		require.NotContains(t, h.proxyLog(), "lab.outside")
	})
	t.Run("R", func(t *testing.T) {
		h.t = t
		h.outside.AddRPackage(mirror.CRAN, mirror.Package{Name: "kioscgreet", Version: "1.0",
			Files: map[string]string{"R/text.R": "text <- function() 'from CRAN'"}})
		f := h.folder("R", map[string]any{})
		f.deploy("app.R", `shiny::shinyApp(shiny::p(kioscgreet::text()), function(input, output) {})`)
		f.awaitResponse(f.id(), "from CRAN")
	})
}

// TestSoak_SiteWithoutCondaMirror has only the mirrors that earlier releases had. The test image stands in for those of
// the runtimes.
func TestSoak_SiteWithoutCondaMirror(t *testing.T) {
	c := startInstallCluster(t, "javascript/mathjax|perl", testbed.Classic)
	for _, image := range []string{"python:3.12-slim", "rocker/shiny:4.4.2"} {
		c.Machines.Docker("d1", "tag", "kiosc-e2e/apps:1", image)
	}
	m := mirror.New(t, listenBeside(t, c, c.Agent(1)))
	m.Start()
	m.AddWheel(mirror.Package{Name: "greet", Version: "1.0", Files: map[string]string{"greet.py": "text = 'greet 1.0'"}})
	// These satisfy pip. The app needs no WebSockets, and Debian's FastAPI names another Starlette than it has.
	m.AddWheel(mirror.Package{Name: "websockets", Version: "1.0"})
	m.AddWheel(mirror.Package{Name: "starlette", Version: "0.25.0"})
	c.CLI("settings", "set", "KIOSC_PYTHON_INDEX_URL="+m.URL+mirror.PythonIndex, "KIOSC_CRAN_URL="+m.URL+mirror.CRAN)
	for want, files := range map[string][]string{
		"greet 1.0": {"requirements.txt", "greet==1.0\n", "app.py",
			"import fastapi, greet\napp = fastapi.FastAPI()\napp.get('/')(lambda: greet.text)\n"},
		"only Shiny": {"app.R", `shiny::shinyApp("only Shiny", function(input, output) {})`},
	} {
		f := newLockedFolder(t, &c.Manager(1).Client, c.Binary(), want, map[string]any{})
		require.Contains(t, f.deploy(files...), "This site has a package mirror, but none for Conda.")
		f.awaitResponse(f.id(), want)
	}
}
