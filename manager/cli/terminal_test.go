package cli_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestOutput_EscapesTerminalControls(t *testing.T) {
	const name = "a\x1b[2J\u009b1m\x7f\r\u202e👩\u200d🔬"
	const escaped = `a\u001b[2J\u009b1m\u007f\u000d\u202e` + "👩\u200d🔬"
	f := newFake(t)
	f.answer("GET /kioscadmin/api/tokens/list/ana", []client.Token{{Name: name}})
	stdout, _ := f.ok("token", "ls", "--user", "ana")
	require.Contains(t, stdout, "a [2J 1m   👩\u200d🔬")

	stdout, _ = f.ok("token", "ls", "--user", "ana", "--json")
	require.NotRegexp(t, "[\x1b\u009b\x7f\r\u202e]", stdout)
	var tokens []client.Token
	require.NoError(t, json.Unmarshal([]byte(stdout), &tokens))
	require.Equal(t, name, tokens[0].Name)

	f.answer("POST /timeline/api/export", "{\"user\":\"\u009b2J\"}\n"+client.ExportEnd+"\n")
	stdout, _ = f.ok("audit", "export")
	require.Equal(t, `{"user":"\u009b2J"}`+"\n", stdout)

	f.answer("GET /timeline/api/verify", client.TimelineCheck{Fault: name})
	_, stderr, _ := f.run("audit", "verify")
	require.Contains(t, stderr, escaped)

	f.serve("GET /timeline/api/verify", refuse(http.StatusConflict, name))
	_, stderr, _ = f.run("audit", "verify")
	require.Contains(t, stderr, "[2J")
	require.NotRegexp(t, "[\x1b\u009b\x7f\r\u202e]", stderr)
}

func TestLogs_EscapeControlsAtAnyOffset(t *testing.T) {
	const id, n = "0b4cb5d2-6f0e-4d4f-9d6e-0f0a3c1b7a55", 100_000
	f := newFake(t)
	f.fallback = func(w http.ResponseWriter, _ *http.Request) { w.Write(bytes.Repeat([]byte("\u009b€"), n)) }
	stdout, _ := f.ok("container", "logs", id)
	require.True(t, stdout == strings.Repeat(`\u009b€`, n), "a control was split between two writes")
}
