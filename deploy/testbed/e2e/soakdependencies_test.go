//go:build e2e && soak

package e2e_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"kiosc/deploy/testbed"
)

const mirrorPassword = "m1rror-pass"

// packageMirror serves a package directory from the machine of a Docker host.
type packageMirror struct {
	*http.Server
	address string
}

func listenBeside(t *testing.T, c *testbed.Cluster, a *testbed.Agent) net.Listener {
	var l net.Listener
	failed := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", a.PID()))
		if err == nil {
			defer namespace.Close()
			err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
		}
		if err == nil {
			l, err = net.Listen("tcp", c.Machines.IP(a.Name)+":0")
		}
		failed <- err
	}()
	require.NoError(t, <-failed)
	t.Cleanup(func() { l.Close() })
	return l
}

func servePackages(t *testing.T, c *testbed.Cluster, files fstest.MapFS) *packageMirror {
	l := listenBeside(t, c, c.Agent(1))
	m := &packageMirror{address: l.Addr().String()}
	m.Server = &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != mirrorPassword {
			w.Header().Set("WWW-Authenticate", `Basic realm="packages"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		http.FileServerFS(files).ServeHTTP(w, r)
	})}
	go func() { _ = m.Serve(l) }()
	t.Cleanup(func() { m.Close() })
	url := "http://reader:" + mirrorPassword + "@" + m.address
	c.CLI("settings", "set", "KIOSC_PYTHON_INDEX_URL="+url+"/simple", "KIOSC_CRAN_URL="+url+"/cran")
	return m
}

// The parts of the test image that one language does not need. Copying the image takes most of a test's time.
const (
	withoutR      = `R|javascript|nodejs|perl|libicu|libperl|libpython3.*so|python3/dist-packages/([^p]|p[^i])`
	withoutPython = `python3|perl`
)

// startInstallCluster gives the first Docker host the image. No machine has a route out of the testbed.
func startInstallCluster(t *testing.T, without string, engines ...testbed.Engine) *testbed.Cluster {
	c := testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: len(engines), Engines: engines})
	importAppsImage(c, without)
	return c
}

func importAppsImage(c *testbed.Cluster, without string) {
	out, err := exec.Command("sh", "-c", `docker run --rm --network none --log-driver none kiosc-e2e/apps:1 sh -c "$1" |
		docker -H "$0" import - kiosc-e2e/apps:1`, "unix://"+c.Machines.Socket("d1"),
		`find bin etc lib* sbin tmp usr var | grep -vE '^usr/(lib|share)(/[^/]*-gnu)?/(`+without+`)' | `+
			`tar -c --no-recursion -T -`).CombinedOutput()
	require.NoError(c, err, "%s", out)
}

func awaitNoInstallation(c *testbed.Cluster) {
	c.Helper()
	c.WaitWhile(appPatience, func() string {
		return c.Machines.Docker("d1", "ps", "-aq", "--filter", "name=kiosc-install-") +
			c.Machines.Docker("d1", "network", "ls", "-q", "--filter", "name=-install-")
	})
}

func TestSoak_DependenciesPip(t *testing.T) {
	c := startInstallCluster(t, withoutR, testbed.Classic, testbed.Containerd)
	files := make(fstest.MapFS)
	for _, version := range []string{"1.0", "2.0"} {
		name, wheel := greetWheel(t, version)
		files["simple/greet/"+name] = &fstest.MapFile{Data: wheel}
	}
	mirror := servePackages(t, c, files)
	f := newLockedFolder(t, &c.Manager(1).Client, c.Binary(), "Pip", pythonFields("kiosc-e2e/apps",
		map[string]any{"constraints": "node.name == d1", "replicas": 2}))

	f.deploy("app.py", greetApp("first"), "requirements.txt", "greet==1.0\n")
	f.awaitResponse(f.id(), "first greet 1.0 False")
	f.deploy("app.py", greetApp("second"))
	require.Equal(t, 1, f.installations())
	c.CLI("container", "publish", f.id(), "v1")
	version := regexp.MustCompile(`[0-9a-f-]{36}`).FindString(c.CLI("container", "versions", f.id(), "v1", "--json"))

	f.deploy("requirements.txt", "greet==2.0\n")
	f.awaitResponse(f.id(), "second greet 2.0")
	require.Equal(t, 2, f.installations())
	require.Contains(t, f.fail("requirements.txt", "greet==9\n"), "No matching distribution found for greet==9")

	// Neither another host and engine nor an earlier revision needs the mirror.
	require.NoError(t, mirror.Close())
	f.fields["constraints"] = "node.name == d2"
	f.deploy("app.py", greetApp("third"), "requirements.txt", "greet==2.0\n")
	f.awaitResponse(f.id(), "third greet 2.0")
	c.CLI("container", "rollback", f.id(), "1", "--wait")
	f.awaitResponse(f.id(), "first greet 1.0")
	require.Equal(t, 3, f.installations())
	c.Act("start", version)
	f.awaitResponse(version, "second greet 1.0")

	_, timeline := c.Request(http.MethodGet, "/timeline/api/list/site", nil)
	require.Contains(t, string(timeline), "KIOSC_CRAN_URL")
	require.NotContains(t, string(timeline)+strings.Join(c.Log(f.id()), "\n")+c.Agent(1).Output()+c.Manager(1).Output(),
		mirrorPassword)
	awaitNoInstallation(c)
}

func rPackage(t *testing.T, name, version, imports string) *fstest.MapFile {
	var buffer bytes.Buffer
	compressed := gzip.NewWriter(&buffer)
	archive := tar.NewWriter(compressed)
	require.NoError(t, archive.AddFS(fstest.MapFS{
		name + "/DESCRIPTION": {Mode: 0o644, Data: []byte("Package: " + name + "\nVersion: " + version +
			"\nTitle: Greetings\nDescription: Greets.\nLicense: MIT\nImports: " + imports + "\n")},
		name + "/NAMESPACE": {Mode: 0o644, Data: []byte("export(text)\n")},
		name + "/R/text.R":  {Mode: 0o644, Data: []byte("text <- function() 'greet " + version + "'\n")},
		name:                {Mode: os.ModeDir | 0o755},
		name + "/R":         {Mode: os.ModeDir | 0o755},
	}))
	require.NoError(t, archive.Close())
	require.NoError(t, compressed.Close())
	return &fstest.MapFile{Data: buffer.Bytes()}
}

func TestSoak_DependenciesRenv(t *testing.T) {
	path, err := exec.Command("../need-renv").Output()
	require.NoError(t, err)
	source := filepath.Clean(strings.TrimSpace(string(path)))
	renv, err := os.ReadFile(source)
	require.NoError(t, err)
	unpack := func(name string) string {
		content, err := exec.Command("tar", "-xOf", source, "renv/"+name).Output()
		require.NoError(t, err)
		return string(content)
	}
	renvVersion := regexp.MustCompile(`(?m)^Version: (.*)`).FindStringSubmatch(unpack("DESCRIPTION"))[1]
	c := startInstallCluster(t, withoutPython, testbed.Classic)
	const contrib = "cran/src/contrib/"
	mirror := servePackages(t, c, fstest.MapFS{
		contrib + "PACKAGES": {Data: []byte("Package: greet\nVersion: 2.0\nImports: unlisted\n\n" +
			"Package: unlisted\nVersion: 1.0\n\nPackage: renv\nVersion: " + renvVersion)},

		contrib + "renv_" + renvVersion + ".tar.gz": {Data: renv},
		contrib + "greet_2.0.tar.gz":                rPackage(t, "greet", "2.0", "unlisted"),
		contrib + "unlisted_1.0.tar.gz":             rPackage(t, "unlisted", "1.0", "R6"),
		contrib + "Archive/greet/greet_1.0.tar.gz":  rPackage(t, "greet", "1.0", "R6"),
	})
	lock := func(version string) string {
		return `{"R": {"Version": "4.4.2", "Repositories": [{"Name": "CRAN", "URL": "http://127.0.0.1:1"}]}, "Packages": {
			"greet": {"Package": "greet", "Version": "` + version + `", "Source": "Repository", "Repository": "CRAN"},
			"renv": {"Package": "renv", "Version": "1.0.7", "Source": "Repository", "Repository": "CRAN"}}}`
	}
	app := func(name string) string {
		return `shiny::shinyApp(shiny::p(paste("` + name + `", greet::text(), ` +
			`suppressWarnings(as.list(utils::packageDescription("unlisted")))$RemoteRepos)), function(input, output) {})`
	}
	f := newLockedFolder(t, &c.Manager(1).Client, c.Binary(), "Renv",
		map[string]any{"repository": "kiosc-e2e/apps", "tag": "1"})

	f.deploy("app.R", `shiny::shinyApp("no lock file", function(input, output) {})`)
	require.Zero(t, f.installations())
	out := f.deploy("app.R", app("first"), "renv.lock", lock("1.0"), ".Rprofile", `source("renv/activate.R")`,
		"renv/activate.R", strings.NewReplacer("..version..", `"1.0.7"`, "..sha..", "NULL").
			Replace(unpack("inst/resources/activate.R")))
	require.Contains(t, out, "reader:<masked>@")
	f.awaitResponse(f.id(), "first greet 1.0")
	f.deploy("renv.lock", lock("2.0")) // renv records the mirror's URL for a package that the lock file lacks
	f.awaitResponse(f.id(), "first greet 2.0 http://"+mirror.address)
	require.Contains(t, f.fail("renv.lock", lock("9.0")), "greet@9.0")

	require.NoError(t, mirror.Close())
	f.deploy("app.R", app("second"), "renv.lock", lock("1.0"))
	f.awaitResponse(f.id(), "second greet 1.0")
	require.Equal(t, 3, f.installations())
	require.NotContains(t, strings.Join(c.Log(f.id()), "\n"), mirrorPassword)
}

func TestSoak_DependenciesLimits(t *testing.T) {
	testbed.EachEngine(t, func(t *testing.T, engine testbed.Engine) {
		c := startInstallCluster(t, withoutR, engine)
		mirror := servePackages(t, c, nil)
		folder := func(title, command string, more ...any) *lockedFolder {
			fields := map[string]any{"install_command": command, "command": "python -m http.server 8000"}
			for i := 0; i < len(more); i += 2 {
				fields[more[i].(string)] = more[i+1]
			}
			return newLockedFolder(t, &c.Manager(1).Client, c.Binary(), title, pythonFields("kiosc-e2e/apps", fields))
		}
		neighbor := folder("Neighbor", "true")
		neighbor.deploy("app.py", "")
		address := c.Machines.Docker("d1", "inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}",
			c.Machines.Docker("d1", "ps", "-q", "--filter", "label=kiosc.node", "--filter", "ancestor=kiosc-e2e/apps:1"))

		var probes string
		for name, to := range map[string]string{"mirror": mirror.address, "neighbor": address + ":8000",
			"host": listenBeside(t, c, c.Agent(1)).Addr().String(), "manager": c.Manager(1).Addr} {
			probes += fmt.Sprintf("timeout 3 bash -c ': >/dev/tcp/%s'; echo %s $?; ", strings.Replace(to, ":", "/", 1), name)
		}
		out := folder("Network", probes+"grep -E 'NoNewPrivs|CapEff' /proc/self/status").deploy("app.py", "")
		for _, want := range []string{"mirror 0", "neighbor 124", "host 124", "manager 124", "NoNewPrivs:\t1", "04fb"} {
			require.Contains(t, out, want)
		}

		require.Contains(t, folder("Memory", `python -c "b'x' * 2**30"`, "memory_limit", "64 MiB").fail("app.py", ""),
			"ran out of memory")
		for i, command := range []string{"cat /dev/zero >/tmp/one",
			"for n in 1 2 3 4 5; do head -c 10M /dev/zero >/tmp/$n; done; sleep 600"} {
			require.Contains(t, folder(fmt.Sprint("Disk", i), command, "layer_limit", "32 MiB").fail("app.py", ""),
				"exceeded its disk limit of 32 MiB")
		}
		c.CLI("settings", "set", "KIOSC_INSTALL_TIMEOUT=2s")
		require.Contains(t, folder("Time", "yes").fail("app.py", ""), "was stopped after 2")
		c.CLI("settings", "set", "KIOSC_INSTALL_TIMEOUT=1h")
		awaitNoInstallation(c)

		slow := folder("Slow", "echo waiting; sleep 600")
		deploying := slow.command("app.py", "")
		require.NoError(t, deploying.Start())
		running := func() string { return c.Machines.Docker("d1", "ps", "-q", "--filter", "name=kiosc-install-") }
		c.Wait(appPatience, "the output is live", func() bool { return slow.id() != "" && c.LogHas(slow.id(), "waiting") })
		require.NotEmpty(t, running())
		c.Act("stop", slow.id())
		require.Error(t, deploying.Wait())
		awaitNoInstallation(c)

		c.Act("start", slow.id())
		c.Wait(appPatience, "it installs again", func() bool { return running() != "" })
		abandoned := running()
		c.Agent(1).Kill()
		c.Agent(1).Start()
		c.Wait(appPatience, "the next agent removes it", func() bool { return !strings.Contains(running(), abandoned) })
		c.Act("stop", slow.id())
		awaitNoInstallation(c)

		c.CLI("settings", "set", "KIOSC_SYNC_GRACE=1")
		broken := folder("Retries", "exit 3", "max_retries", 2)
		broken.fail("app.py", "")
		c.Act("start", broken.id())
		c.Wait(5*time.Minute, "the retries end", func() bool {
			c.CLI("task", "run", "sync")
			return c.LogHas(broken.id(), "Kiosc gave up after 2 of 2 retries")
		})
		require.Equal(t, 4, broken.installations())
	})
}
