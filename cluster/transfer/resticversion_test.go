package transfer_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/transfer"
)

func TestResticCheck_ReadsTheOutputOfTheInstalledRestic(t *testing.T) {
	out, err := exec.Command("restic", "version").Output()
	require.NoError(t, err)
	dir := t.TempDir()
	older := regexp.MustCompile(`\d+\.\d+\.\d+`).ReplaceAllString(string(out), "0.13.1")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "restic"), []byte("#!/bin/sh\necho '"+older+"'\n"), 0o700))
	var check transfer.ResticCheck
	check.Update(t.Context())
	require.Empty(t, check.Warning())
	t.Setenv("PATH", dir)
	check.Update(t.Context())
	require.Contains(t, check.Warning().String(), "is version 0.13.")
}

// Scripts stand in for other versions of restic.
func TestResticCheck_FollowsUpgrades(t *testing.T) {
	var check transfer.ResticCheck
	path := filepath.Join(t.TempDir(), "restic")
	t.Setenv("PATH", filepath.Dir(path))
	for i, c := range []struct{ output, warning string }{
		{"restic 0.12.1 compiled with go1.18.1 on linux/amd64", "is version 0.12. Upgrade restic."},
		{"restic 0.14.0 compiled with go1.19.8 on linux/amd64", ""},
		{"restic 0.9.6 compiled with go1.12.12 on linux/amd64", "is version 0.9. Upgrade restic."},
		{"restic 0.18.1-dev (compiled manually) compiled with go1.25.1 on linux/arm64", ""},
		{"restic 1.0.0", ""},
		{"usage: wrapper", ""},
	} {
		require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\necho >>$0.runs; echo '"+c.output+"'\n"), 0o700))
		require.NoError(t, os.Chtimes(path, time.Time{}, time.Unix(int64(i), 0)))
		for range 2 {
			check.Update(t.Context())
			warning := check.Warning().String()
			require.Contains(t, warning, c.warning)
			require.Equal(t, c.warning == "", warning == "", c.output)
		}
		runs, err := os.ReadFile(path + ".runs")
		require.NoError(t, err)
		require.Len(t, runs, i+1, "restic runs once for each change")
	}
}
