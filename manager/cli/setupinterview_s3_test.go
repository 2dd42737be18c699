//go:build linux

package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"kiosc/manager/setup"
)

func TestInterview_RejectsS3WithoutCredentials(t *testing.T) {
	describe := func(responses string, environment ...string) (backups, output string) {
		var out strings.Builder
		cmd := new(cobra.Command)
		cmd.SetContext(t.Context())
		cmd.SetIn(strings.NewReader("http://kiosc.test\n\n" + responses + "\n\nyes\n"))
		cmd.SetErr(&out)
		o := setup.Options{Settings: map[string]string{}, Environment: environment}
		require.NoError(t, newInterview(cmd).describeSite(new(setup.Machine), &o), out.String())
		return o.Settings["KIOSC_BACKUPS_DIR"], out.String()
	}
	backups, output := describe("s3://bucket/backups\n/srv/backups")
	require.Equal(t, "/srv/backups", backups)
	require.Contains(t, output, "needs AWS_ACCESS_KEY_ID")

	backups, _ = describe("s3://bucket/backups", "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret",
		"AWS_ENDPOINT_URL=http://127.0.0.1:1")
	require.Equal(t, "s3://bucket/backups", backups)
}
