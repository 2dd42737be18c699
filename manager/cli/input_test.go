//go:build linux

package cli_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"kiosc/cluster/state"
)

func inUTF16(t *testing.T, text string) string {
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	require.NoError(t, err)
	return wide
}

func TestConfigCheck_NamesWhatSystemdSkips(t *testing.T) {
	newFake(t)
	dir := t.TempDir()
	check := func(content string) (string, int) {
		file := filepath.Join(dir, "manager.env")
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		_, stderr, code := run("config", "check", "--bootstrap", "--env-file", file, "--data-dir", dir)
		assert.NotContains(t, stderr, "hunter2")
		return stderr, code
	}
	const bad = "KIOSC_SESSION_IDLE=bad\n"
	for _, row := range [][2]string{
		{"\ufeff" + bad, `(?s)Line 1 \(KIOSC_SESSION_IDLE\).*byte order mark.*is "bad"`},
		{"\nexport " + bad, `(?s)Line 2 .*Remove "export".*is "bad"`},
		{"KIOSC_ADMIN_PASSWORD=\"hunter2\n" + bad, `(?s)not closed.*is "bad"`},
		{"KIOSC_ADMIN_PASSWORD='hunter2\n" + bad + "# it's\n", `(?s)unclosed quote.*is "bad"`},
		{inUTF16(t, bad), `(?s)UTF-16.*is "bad"`},
		{"KIOSC_ADMIN_PASSWORD: hunter2=\n", "NAME=value"},
		{"KIOSC_ADMIN_PASSWORD=hunter2\xe4\n", "not UTF-8"},
		{"\u00a0" + bad, "invisible"},
		{"KIOSC_DOCKER_MIN_FREE_DISK=2,5%", "comma is ambiguous"},
	} {
		stderr, code := check(row[0])
		assert.Equal(t, 2, code, "%q", row[0])
		assert.Regexp(t, row[1], stderr)
	}
	stderr, code := check("\ufeff# Kiosc\r\nKIOSC_SESSION_IDLE=1 d\r\nKIOSC_DOCKER_MIN_FREE_DISK=1,5 GB, 5 %\r\n")
	assert.Zero(t, code, stderr)
	stderr, code = check("KIOSC_SESSION_IDLE=1h\nKIOSC_SESSION_IDLE=2h\n")
	assert.Zero(t, code, stderr)
	assert.Contains(t, stderr, "Line 2 (KIOSC_SESSION_IDLE) overrides line 1.")
}

func TestFrom_NamesTheWrongFormat(t *testing.T) {
	s := newSite(t)
	for text, cause := range map[string]string{
		"# App\ntitle: App\n": "YAML is not supported",
		`[{"title": "App"}]`:  "a JSON array",
	} {
		s.stdin = text
		assert.Contains(t, s.refused(2, "container", "create", "Mice", "--from", "-"), cause)
	}
}

func TestArguments_PastedFromADocument(t *testing.T) {
	s := newSite(t)
	id := s.Container("Jörg's app")
	for _, name := range []string{"Jo\u0308rg’s\u00a0app", "Mice / Jörg's app\r", id + "\r"} {
		assert.Contains(t, s.ok("container", "show", name), id)
	}
	other := s.Container("Jörg’s app")
	assert.Contains(t, s.ok("container", "show", "Jörg’s app"), other, "an exact title comes first")
	assert.Contains(t, s.refused(1, "container", "rm", "Jörg's app\r"), "more than one")

	assert.Contains(t, s.refused(1, "container", "start", id, "–wait"), `"–wait" starts with a typographic dash`)
	assert.Contains(t, s.refused(1, "container", "update", id, "--env", "'A=1'"), "contains a quote") // as in cmd.exe
	assert.Contains(t, s.ok("container", "update", id, "--env", "export C=1", "--json"), `"C": "1"`)
}

func TestDaysFlag_AcceptsFormNotation(t *testing.T) {
	f := newFake(t)
	f.fallback = func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("{}")) }
	for _, days := range []string{"14", "014", "2 weeks"} {
		f.ok("announcement", "add", "Maintenance", "--days", days)
		assert.Contains(t, f.requests()[len(f.requests())-1].body, `"days":14`, days)
	}
}

func TestSecretLine_IsCompleteOrRejected(t *testing.T) {
	f := newFake(t)
	f.fallback = func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("{}")) }
	send := func(stdin string) (stderr string, code int) {
		_, stderr, code = (&terminal{stdin: stdin}).run("sync", "set", "A", "http://127.0.0.1", "--data-dir", f.dir)
		return stderr, code
	}
	token := strings.Repeat("x", state.MaxRegistryPassword)
	stderr, code := send(inUTF16(t, token+"\r\n"))
	require.Zero(t, code, stderr)
	assert.Empty(t, stderr)
	assert.Contains(t, f.requests()[0].body, `"`+token+`"`)

	stderr, _ = send("secret \r\n") // as from echo in cmd.exe
	assert.Contains(t, stderr, "surrounding spaces")
	for stdin, cause := range map[string]string{strings.Repeat(token, 9): "too long", "{\n}\n": "multiline JSON"} {
		stderr, code = send(stdin)
		assert.Equal(t, 2, code)
		assert.Contains(t, stderr, cause)
	}
}

func TestFrom_WindowsEncodings(t *testing.T) {
	s := newSite(t)
	s.Container("App")
	for text, want := range map[string]string{
		"\ufeff{“description”: “Jörg”}":              "Jörg",
		inUTF16(t, "{\"description\": \"Zoë\"}\r\n"): "Zoë",
		"{\"description\": \"Gr\xf6\xdfe\"}":         "(?s)Größe.*read as Windows-1252",
	} {
		s.stdin = text
		stdout, stderr, code := s.run("container", "update", "App", "--from", "-")
		assert.Zero(t, code, stderr)
		assert.Regexp(t, want, stdout+stderr)
	}
}

func TestSpecFlags_AcceptFormNotation(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	s.ok("container", "update", "App", "--max-lifetime", "1d", "--memory-limit", "2Gi", "--keep-prefix=no",
		"--repository", "docker pull x:2", "--environment", "A=1\r\nB=2")
	c, _ := s.Read(id)
	assert.Equal(t, []any{86400, int64(2 << 30), false, "x:2"},
		[]any{c.Spec().Lifetime, c.Spec().LimitMemory, c.Spec().KeepPrefix, c.Spec().Image()})
	assert.JSONEq(t, `{"A": "1", "B": "<masked>"}`, string(c.Spec().Environment))
}

func TestLogin_TTLInDays(t *testing.T) {
	s, _ := newLaptop(t)
	expiry := func() string { return time.Now().Add(7 * 24 * time.Hour).Format(time.DateOnly) }
	before := expiry()
	stderr := s.mustLogin("http://"+s.Addr, "--ttl", "7d")
	assert.Regexp(t, before+"|"+expiry(), stderr)
	assert.Contains(t, s.refused(2, "login", "--ttl", "7"), "has no unit")
}
