//go:build e2e

package e2e_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestStore_MovesToTheComposedS3Server follows docs/backups.md with three managers that start without a shared store.
func TestStore_MovesToTheComposedS3Server(t *testing.T) {
	t.Parallel()
	const secret = "the-secret-of-the-store"
	addr, id := testbed.FreeAddr(t), uuid.NewString()[:8]
	server := &composed{T: t, image: "kiosc-e2e/s3:" + id, name: "kiosc-e2e-" + id, etc: t.TempDir()}
	file, err := os.ReadFile("../../docker/compose.s3.yaml")
	require.NoError(t, err)
	require.Contains(t, string(file), testbed.S3Image(t, server.image))
	cert, key := testbed.MakeCertificate(t, "127.0.0.1")
	require.NoError(t, os.WriteFile(filepath.Join(server.etc, "s3.crt"), cert, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(server.etc, "s3.key"), key, 0o600))
	run := func(args ...string) {
		cmd := server.with("compose.s3.yaml", args...)
		cmd.Env = append(cmd.Env, "S3_IMAGE="+server.image, "S3_LISTEN="+addr, "S3_SECRET_KEY="+secret)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	t.Cleanup(func() { run("down", "--volumes", "--timeout", "1") })
	run("up", "--detach")

	c := testbed.StartCluster(t, testbed.Options{Shared: true, Managers: 3, ManagerEnv: []string{
		"AWS_ENDPOINT_URL=https://" + addr,
		"AWS_ACCESS_KEY_ID=kiosc",
		"AWS_SECRET_ACCESS_KEY=" + secret,
		"AWS_CA_BUNDLE=" + filepath.Join(server.etc, "s3.crt"),
	}})
	const unprotected = "Volumes and images are not protected"
	overviews := func(warn bool) {
		for _, m := range c.Managers() {
			c.Wait(moment, "the overview of "+m.Name, func() bool {
				return strings.Contains(pageAt(m, "/kioscadmin/overview"), unprotected) == warn
			})
		}
	}
	overviews(true)
	require.Contains(t, c.CLI("store", "status"), "not_shared")
	require.Contains(t, c.FailingCLI("store", "verify"), "do not share a content store")
	c.Create("Still works", nil)

	require.Contains(t, c.CLI(words(documented(t, "backups.md", "## Migration")[0])[1:]...), "now at s3://kiosc/store")
	overviews(false)
	for _, command := range documented(t, "backups.md", "## Verification") {
		require.Contains(t, c.CLI(words(command)[1:]...), "No problems found")
	}
	status := c.CLI("store", "status")
	require.Regexp(t, `Status: +available\nLocation: +s3://kiosc/store\n(?s:.*)Image archive: +on\n`, status)
	require.NotContains(t, status, "not_shared")
	require.Contains(t, c.FailingCLI("store", "reset", "--yes"), "is not lost")
}
