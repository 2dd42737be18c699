//go:build e2e

package e2e_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

const (
	metadata    = "169.254.169.254" // of clouds
	servicePort = "9999"
)

// hostile is an app of a project of its own. On its Docker host there is an app of another project, its victim.
type hostile struct {
	*cluster
	id, victim string // containers
	program    string // for the same tries without a container
	visitor    *http.Client
	session    string
}

const dockerHost = "d1"

// newHostile starts an app that does what it is told to. It has data that it can only read.
func newHostile(c *cluster, victim, data string) *hostile {
	c.Helper()
	const program, image = "kiosc/deploy/testbed/apps/hostile", "kiosc-test/hostile"
	h := &hostile{cluster: c, victim: victim, program: testbed.Program(c.TB, program)}
	c.Machines.Image(image+":1", program)
	c.CLI("data-mount", "set", "genomes", data)
	c.CLI("data-mount", "give", "genomes", "--all")
	create := func(path string, body map[string]any) (id string) {
		status, raw := c.Request(http.MethodPost, path, body)
		require.Equal(c, http.StatusCreated, status, string(raw))
		var made struct {
			UUID string `json:"sodar_uuid"`
		}
		require.NoError(c, json.Unmarshal(raw, &made))
		return made.UUID
	}
	project := create("/project/api/create", map[string]any{"title": "Hostile", "type": "PROJECT"})
	h.id = create("/containers/api/create/"+project, map[string]any{
		"title": "Hostile", "repository": image, "tag": "1", "container_port": 8080, "command": ":8080",
		"data_mounts": map[string]string{"genomes": "/data"},
	})
	c.Act("start", h.id)
	c.WaitState(settling, h.id, "running")
	h.logIn()
	return h
}

func (h *hostile) url(path string) string { return "http://" + h.Manager(1).Addr + path }

func (h *hostile) app(path string) string {
	return testbed.AppAddr(h.url("")) + "/containers/proxy/" + h.id + path
}

// logIn has a visitor with a browser's cookies.
func (h *hostile) logIn() {
	h.Helper()
	jar, err := cookiejar.New(nil)
	require.NoError(h, err)
	h.visitor = &http.Client{Jar: jar, Timeout: moment}
	in, err := h.visitor.PostForm(h.url("/login/"), url.Values{"username": {"admin"}, "password": {testbed.Password}})
	require.NoError(h, err)
	in.Body.Close()
	site, err := url.Parse(h.url("/"))
	require.NoError(h, err)
	for _, cookie := range jar.Cookies(site) {
		if cookie.Name == "kiosc_session" {
			h.session = cookie.Value
		}
	}
	require.NotEmpty(h, h.session)
}

// inside has the app try something, and tells whether it has worked. Where it does without a container, it is Kiosc
// that keeps the app from it.
func (h *hostile) inside(what, at string) bool {
	h.Helper()
	out, err := h.Machines.Command(dockerHost, h.program, "try", what, at).CombinedOutput()
	require.NoError(h, err, "%s %s works on the Docker host itself: %s", what, at, out)
	return h.only(what, at)
}

// only is inside for what nothing on the Docker host itself could do.
func (h *hostile) only(what, at string) bool {
	h.Helper()
	status, raw, err := h.ask(what, at)
	require.NoError(h, err)
	h.Logf("%s %s: %d %s", what, at, status, bytes.TrimSpace(raw))
	require.Contains(h, []int{http.StatusOK, http.StatusForbidden}, status)
	return status == http.StatusOK
}

func (h *hostile) ask(what, at string) (status int, answer []byte, err error) {
	h.Helper()
	return h.Try(moment, http.MethodGet, "/containers/proxy/"+h.id+"/try?"+url.Values{"what": {what}, "at": {at}}.
		Encode(), nil)
}

// say has the app answer its visitor with words of its own choice. The answer is as the visitor gets it.
func (h *hostile) say(words string, endless bool) (status int, answer string) {
	h.Helper()
	conn, err := net.Dial("tcp", testbed.AppAddr(h.Manager(1).Addr))
	require.NoError(h, err)
	defer conn.Close()
	path := "/containers/proxy/" + h.id + "/say"
	if endless {
		path += "?endless=1"
	}
	fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: kiosc\r\nCookie: kiosc_session=%s\r\nContent-Length: %d\r\n\r\n%s"+
		"GET /healthz HTTP/1.1\r\nHost: kiosc\r\nConnection: close\r\n\r\n", path, h.session, len(words), words)
	raw, err := io.ReadAll(conn)
	require.NoError(h, err)
	for from := bufio.NewReader(bytes.NewReader(raw)); status < http.StatusOK; {
		first, err := http.ReadResponse(from, nil)
		require.NoError(h, err, "%q", raw)
		status = first.StatusCode
	}
	return status, string(raw)
}

// answers tells whether a word gets to the visitor that the app has in the head of an answer.
func (h *hostile) answers(head, word string) bool {
	h.Helper()
	status, answer := h.say("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n"+head+"\r\n\r\n", false)
	require.Equal(h, http.StatusOK, status)
	return strings.Contains(answer, word)
}

// try is a row of the table in docs/internals/isolation.md.
type try struct {
	what  string
	works func() bool
}

func (h *hostile) network(file string) []try {
	inspect := func(id, format string) string {
		format = "{{range .NetworkSettings.Networks}}{{" + format + "}}{{end}}"
		return h.Machines.Docker(dockerHost, "inspect", "-f", format, h.Containers(id)[dockerHost][0])
	}
	own := inspect(h.id, ".Gateway")
	return []try{
		{"Connect to a manager's web port or cluster port", func() bool {
			m := h.Manager(1)
			return h.inside("connect", m.Addr) || h.inside("connect", testbed.AppAddr(m.Addr)) ||
				h.inside("connect", m.ClusterAddr())
		}},
		{"Connect to a service on any address of its Docker host", func() bool {
			return h.inside("connect", net.JoinHostPort(own, servicePort)) ||
				h.inside("connect", net.JoinHostPort(h.Machines.IP(dockerHost), servicePort))
		}},
		{"Query a cloud metadata service", func() bool { return h.inside("connect", metadata+":80") }},
		{"Connect to another project's app by IP address", func() bool {
			return h.inside("connect", inspect(h.victim, ".IPAddress")+":8080")
		}},
		{"Connect to another project's app by name", func() bool {
			return h.only("connect", "kiosc-"+h.victim+"-1:8080")
		}},
		{"Fetch another project's small file", func() bool {
			return h.only("fetch", "http://kiosc-web:8080/containers/file/serve/"+file+"/x")
		}},
		{"Call the Docker Engine", func() bool {
			return h.inside("docker", h.Machines.Socket(dockerHost)) || h.only("docker", "/var/run/docker.sock")
		}},
	}
}

func (h *hostile) system(data string) []try {
	works := func(what, at string) func() bool { return func() bool { return h.inside(what, at) } }
	return []try{
		{"Capture or forge packets", works("packets", "")},
		{"Mount a file system", works("mount", "")},
		{"Create a device node for a host disk", works("device", "")},
		{"Gain privileges in a user namespace", works("namespace", "")},
		{"Change a kernel setting", works("setting", "/proc/sys/kernel/core_pattern")},
		{"See a host process", works("process", "dockerd")},
		{"Write to a read-only data mount", func() bool { return h.only("write", "/data/new") }},
		{"Follow a symbolic link out of a data mount", func() bool {
			require.True(h, h.only("read", "/data/chr1"))
			return h.inside("read", filepath.Join(data, "link")) || h.only("read", "/data/link")
		}},
	}
}

func (h *hostile) visits() []try {
	asked := func(name, value string) string {
		request, err := http.NewRequest(http.MethodGet, h.app("/request"), nil)
		require.NoError(h, err)
		request.Header[name] = []string{value}
		answer, err := h.visitor.Do(request)
		require.NoError(h, err)
		defer answer.Body.Close()
		seen, err := io.ReadAll(answer.Body)
		require.NoError(h, err)
		require.Contains(h, string(seen), "X-Forwarded-User: admin\r\n")
		return string(seen)
	}
	return []try{
		{"Read a user's session cookie or API token", func() bool {
			return strings.Contains(asked("Authorization", "token "+h.Token), h.Token) ||
				strings.Contains(asked("X-Other", "x"), h.session)
		}},
		{"Receive identity headers that a client has forged", func() bool {
			return strings.Contains(asked("X_Forwarded_User", "somebody"), "somebody") ||
				strings.Contains(asked("X-Forwarded-User", "somebody"), "somebody")
		}},
		{"Redirect a user's form to a Kiosc action", func() bool {
			stop := h.url("/containers/stop/" + h.victim)
			words := "HTTP/1.1 307 Temporary Redirect\r\nContent-Length: 0\r\nLocation: " + stop + "\r\n\r\n"
			for _, to := range []string{h.app("/say"), stop} { // also as a script of the app would
				answer, err := h.visitor.Post(to, "text/plain", strings.NewReader(words))
				require.NoError(h, err)
				answer.Body.Close()
				require.GreaterOrEqual(h, answer.StatusCode, http.StatusBadRequest)
			}
			return h.State(h.victim) != "running"
		}},
	}
}

func (h *hostile) heads() []try {
	return []try{
		{"Set a session cookie or a domain-wide cookie", func() bool {
			return h.answers("Set-Cookie: kiosc_session=evil", "evil") ||
				h.answers("Set-Cookie: a=b; Domain=example.org", "example.org")
		}},
		{"Log users out or impersonate Kiosc", func() bool {
			return h.answers(`Clear-Site-Data: "*"`, "Clear-Site-Data") || h.answers("Kiosc-Probe-Status: 502", "Probe")
		}},
		{"Make a reverse proxy serve its own files", func() bool {
			return h.answers("X-Accel-Redirect: /etc/passwd", "passwd") ||
				h.answers("X-Sendfile: /etc/passwd", "passwd")
		}},
		{"Inject a response to the next request", func() bool {
			const evil = "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nevil"
			for _, length := range []string{"Content-Length: 0\r\n\r\n",
				"Content-Length: 60\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"} {
				if _, answer := h.say("HTTP/1.1 200 OK\r\n"+length+evil, false); strings.Contains(answer, "evil") {
					return true
				}
			}
			return false
		}},
		{"Switch protocols without an upgrade request", func() bool {
			const words = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: evil\r\n\r\n"
			status, _ := h.say(words, false)
			return status != http.StatusBadGateway
		}},
		{"Exhaust a manager's memory with endless headers", func() bool {
			status, _ := h.say("HTTP/1.1 200 OK\r\nX-Long: "+strings.Repeat("x", 1<<20), true)
			return status != http.StatusBadGateway
		}},
		{"Stall a user with endless 1xx responses", func() bool {
			status, _ := h.say("HTTP/1.1 103 Early Hints\r\nLink: </a>; rel=preload\r\n\r\n", true)
			return status != http.StatusBadGateway
		}},
	}
}

// triesNothingElse compares with the table of docs/internals/isolation.md, whose other rows name tests of their own.
func triesNothingElse(t *testing.T, all []try) {
	t.Helper()
	text, err := os.ReadFile("../../../docs/internals/isolation.md")
	require.NoError(t, err)
	_, table, ok := strings.Cut(string(text), "\n| A hostile app tries to |")
	require.True(t, ok)
	table, _, _ = strings.Cut(table, "\n\n")
	var documented, done []string
	rows := strings.Split(table, "\n")[2:]
	for _, row := range rows {
		cells := strings.Split(row, "|")
		if strings.TrimSpace(cells[3]) == "" {
			documented = append(documented, strings.TrimSpace(cells[1]))
		}
	}
	for _, one := range all {
		done = append(done, one.what)
	}
	require.Equal(t, done, documented)
	require.Contains(t, string(text), fmt.Sprintf("**%d of %[1]d** attacks fail", len(rows)))
}

// TestAHostileApp has an app try what docs/internals/isolation.md says that it can't, and counts what works.
func TestAHostileApp(t *testing.T) {
	t.Parallel()
	data, outside := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(data, "chr1"), []byte("ACGT"), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(outside, "secret"), nil, 0o644))
	require.NoError(t, os.Symlink(filepath.Join(outside, "secret"), filepath.Join(data, "link")))
	c := &cluster{testbed.StartCluster(t, testbed.Options{
		Managers: 1, Agents: 1, Grace: grace, AgentArgs: []string{"--data-sources", data}}), map[string]string{}}
	file := c.Upload(c.Project(), "secret.txt", []byte("secret"))
	h := newHostile(c, c.start("victim", 1, nil)[0], data)

	// The Docker host has a service, and the other machine the address of a cloud's metadata.
	run := func(cmd *exec.Cmd) {
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	run(c.Machines.Command("p1", "ip", "address", "add", metadata+"/32", "dev", "lo"))
	run(c.Machines.Command(dockerHost, "ip", "route", "add", metadata, "via", c.Machines.IP("p1")))
	for machine, addr := range map[string]string{dockerHost: ":" + servicePort, "p1": metadata + ":80"} {
		service := c.Machines.Command(machine, h.program, addr)
		require.NoError(t, service.Start())
		defer service.Wait()
		defer service.Process.Kill()
		c.Wait(moment, "the service answers", func() bool {
			_, port, _ := net.SplitHostPort(addr)
			at := net.JoinHostPort(map[bool]string{true: metadata, false: "127.0.0.1"}[machine == "p1"], port)
			return c.Machines.Command(machine, h.program, "try", "connect", at).Run() == nil
		})
	}

	var all []try
	for _, some := range [][]try{h.network(file), h.system(data), h.visits(), h.heads()} {
		all = append(all, some...)
	}
	triesNothingElse(t, all)
	for _, one := range all {
		if one.works() {
			t.Errorf("an app can do this: %s", one.what)
		}
	}
	status, _ := c.Request(http.MethodGet, "/containers/proxy/"+h.victim+"/", nil)
	require.Equal(t, http.StatusOK, status, "the other app is served as ever")

	// Where the operators allow it, apps reach a manager.
	agent := c.Agent(1)
	agent.Stop()
	agent.StartWith("--app-access", c.Machines.IP("p1"))
	c.Wait(settling, "what is allowed", func() bool {
		status, _, err := h.ask("connect", c.Manager(1).Addr)
		return err == nil && status == http.StatusOK
	})
}
