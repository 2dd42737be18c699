//go:build linux

package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func envFileWith(t *testing.T, text string) (*envFile, error) {
	path := filepath.Join(t.TempDir(), "manager.env")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	return readEnvFile(path)
}

func TestEnvFile_KeepsWhatIsThere(t *testing.T) {
	for name, text := range map[string]string{
		"comments":             "# one\n; two\n#KIOSC_URL=x\nA_B=1\n",
		"no final newline":     "A_B=1",
		"CRLF":                 "# one\r\nA_B=1\r\n",
		"BOM before a comment": "\ufeff# one\nA_B=1\n",
		"continuation":         "A_B=\\\n1\n",
		"final continuation":   "A_B=1\\\n",
		"final backslash":      "A_B=1\n# C:\\",
		"empty value":          "A_B=1\nKIOSC_URL=\n",
		"several lines":        "A_B=1\nC_D=\"x\ny\"\n",
	} {
		t.Run(name, func(t *testing.T) {
			f, err := envFileWith(t, text)
			require.NoError(t, err)
			const value = " a \"b\" 'c' \\n $d `e` #f ü\\"
			require.NoError(t, f.set("KIOSC_URL", value))
			require.NoError(t, f.set("KIOSC_BOOTSTRAP", "true"))
			require.NoError(t, f.unset("KIOSC_BOOTSTRAP"))
			require.NoError(t, f.save())

			f, err = readEnvFile(f.path)
			require.NoError(t, err)
			require.True(t, strings.HasPrefix(f.text, text), f.text)
			require.Equal(t, "1", f.values["A_B"])
			require.Equal(t, value, f.values["KIOSC_URL"])
			require.NotContains(t, f.text, "BOOTSTRAP")
			requireMode(t, f.path, 0o640)
		})
	}
}

func TestEnvFile_RefusesWhatSystemdWouldMisread(t *testing.T) {
	for _, text := range []string{"\ufeffA_B=1\n", "export A_B=1\n", "A_B=\"1\n", "A_B=1\\\r\n2\r\n"} {
		_, err := envFileWith(t, text)
		require.ErrorContains(t, err, "manager.env: Line 1", text)
	}
	f, err := envFileWith(t, "A_B = 1\n")
	require.NoError(t, err)
	require.ErrorContains(t, f.set("C_D", "x\nE_F=y"), "line break")
	require.ErrorContains(t, f.unset("A_B"), "by hand")
}

func TestEnvFile_KeepsAConcurrentEdit(t *testing.T) {
	f, err := envFileWith(t, "")
	require.NoError(t, err)
	require.NoError(t, f.set("A_B", "1"))
	require.NoError(t, os.WriteFile(f.path, []byte("C_D=2\n"), 0o600))
	require.ErrorContains(t, f.save(), "edited in the meantime")
}

func requireMode(t *testing.T, path string, mode os.FileMode) {
	t.Helper()
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, mode, info.Mode().Perm(), path)
}
