package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// The reasons are those of Docker and of released agents. The tests of agent/engine cover the current wording.
func TestDiagnose_NamesTheCause(t *testing.T) {
	const oci = "Error response from daemon: failed to create task for container: OCI runtime create failed: runc " +
		"create failed: unable to start container process: "
	const exited = "The process in the container ended with exit code "
	for _, c := range []struct{ reason, output, cause, field string }{
		{oci + `exec: "--ip=0": executable file not found in $PATH: unknown`, "", "Command not found", "command"},
		{oci + `exec: "/a b": stat /a b: no such file or directory: unknown`, "", "Command not found", "command"},
		{oci + `exec: "/run.sh": permission denied: unknown`, "", "Command not executable", "command"},
		{oci + `exec: "/srv": is a directory: unknown`, "", "Command not executable", "command"},
		{oci + "error mounting /data: permission denied", "", "Docker error", ""},
		{oci + "container init was OOM-killed (memory limit too low?)", "", "Out of memory", "memory_limit"},
		{"there is no image lab/unauthorized:1 in its registry; check repository and tag (manifest unknown)", "",
			"Image not found", "repository"},
		{"the registry gives no access to the image a:1 without a login, or has none of this name", "",
			"Access to the image denied", "repository"},
		{"no matching manifest for linux/amd64 in the manifest list entries", "", "Wrong CPU architecture",
			"repository"},
		{"Error response from daemon: write /var/lib/docker/x: no space left on device", "",
			"Docker host out of disk space", ""},
		{exited + "255 right after its start.", "exec /app: exec format error", "Wrong CPU architecture", "repository"},
		{exited + "255.", "exec /run.sh: no such file or directory", "Command not found", "command"},
		{exited + "127.", "sh: R: not found", "Command not found", "command"},
		{exited + "126.", "", "Command not executable", "command"},
		{exited + "0.", "", "The app exited", "command"},
		{exited + "1.", "genes.csv: no such file or directory", "The app crashed", "command"},
		{"The project's quota is used up.", "", "", ""},
	} {
		d := state.Diagnose(msg.Verbatim(c.reason), c.output)
		require.Equal(t, [2]string{c.cause, c.field}, [2]string{d.Cause.String(), d.Field}, c.reason)
		require.Contains(t, d.Remedy.String()+d.Raw.String(), c.reason, "the original is never lost")
		require.NotContains(t, state.Summarize(msg.Verbatim(c.reason)).String(), "daemon")
	}
}
