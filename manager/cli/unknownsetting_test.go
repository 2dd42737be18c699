package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnknownVariable_OnlyWarns(t *testing.T) {
	f := newFake(t)
	f.answer("POST /kioscadmin/api/cluster/join-token/agent", map[string]string{"token": "kioscjoin-1-agent-x"})
	t.Setenv("KIOSC_MY_DIR", "confidential")
	const warning = "KIOSC_MY_DIR is not a setting and is ignored"

	stdout, stderr := f.ok("join-token", "agent")
	require.Equal(t, "kioscjoin-1-agent-x\n", stdout)
	require.Contains(t, stderr, "WARNING: "+warning)
	require.NotContains(t, stderr, "confidential")

	_, stderr = f.ok("config", "check", "manager", "--bootstrap")
	require.Contains(t, stderr, "WARNING: "+warning)

	// This agent exits because it has no cluster to join.
	_, stderr, _ = f.run("agent", "--log-format", "json")
	first, _, _ := strings.Cut(stderr, "\n")
	var line struct{ Level, Msg string }
	require.NoError(t, json.Unmarshal([]byte(first), &line), stderr)
	require.Equal(t, "WARN", line.Level)
	require.Contains(t, line.Msg, warning)
}
