package cli_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestDoctor_ExitCode(t *testing.T) {
	f := newFake(t)
	list := []client.Check{
		{Code: "failed-apps", Severity: "info", Status: "failed", Message: "Atlas\x1b failed.", Remedy: "Look."},
		{Code: "tasks", Severity: "warning", Status: "unknown"},
		{Code: "tls", Severity: "critical", Status: "accepted", Accepted: &client.AcceptedRisk{Reason: "A laptop."}},
		{Code: "clock", Severity: "warning", Status: "ok"},
	}
	f.answer("GET /kioscadmin/api/checks", client.Checks{Checks: list})
	stdout, _, code := f.run("doctor")
	require.Zero(t, code)
	require.Contains(t, stdout, "INFO failed-apps\n  Atlas  failed.\n  Remedy: Look.\n")
	require.Contains(t, stdout, "A laptop.")
	require.NotContains(t, stdout, "clock")
	stdout, _, _ = f.run("doctor", "--all")
	require.Contains(t, stdout, "clock")

	list[3].Status = "failed"
	f.answer("GET /kioscadmin/api/checks", client.Checks{Checks: list})
	for _, args := range [][]string{{"doctor"}, {"doctor", "--json"}} {
		_, stderr, code := f.run(args...)
		require.Equal(t, 4, code)
		require.Equal(t, "kiosc: failed checks: clock\n", stderr)
	}
}

func TestDoctor_ManagerIsDown(t *testing.T) {
	newFake(t) // for the environment
	stdout, _, code := run("doctor", "--json", "--data-dir", t.TempDir())
	require.Equal(t, 4, code)
	var got client.Checks
	require.NoError(t, json.Unmarshal([]byte(stdout), &got))
	require.Len(t, got.Checks, 1)
	require.Equal(t, "manager-unreachable", got.Checks[0].Code)
	require.Contains(t, got.Checks[0].Remedy, "systemctl status kiosc-manager")
}
