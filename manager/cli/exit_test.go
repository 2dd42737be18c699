package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestWrongUsage_EndsWith2 has arguments that are missing or can't be read end a command before it asks for anything.
func TestWrongUsage_EndsWith2(t *testing.T) {
	f := newFake(t)
	t.Setenv("KIOSC_ADVERTISE", "m1:7443")
	list := filepath.Join(t.TempDir(), "list.json")
	require.NoError(t, os.WriteFile(list, []byte("[]"), 0o600))
	for command, says := range map[string]string{
		"user relink":                        "either a username or --all",
		"user relink ben --all":              "either a username or --all",
		"node label d1":                      "KEY=VALUE to set a label",
		"node label d1 gpu":                  `invalid label "gpu"`,
		"image-allow-list set":               "specify either patterns",
		"sync release":                       "specify projects",
		"remote-site give clinic":            "specify projects",
		"remote-site give clinic --level no": "use read-roles, revoked or none",
		"quota set site --running many":      "--running",
		"cluster recover":                    "--i-know-the-others-are-lost",
		"template create --from " + list:     "must be a JSON object",
	} {
		_, stderr, code := f.run(strings.Fields(command)...)
		require.Equal(t, 2, code, "%s: %s", command, stderr)
		require.Contains(t, stderr, says, command)
	}
	require.Empty(t, f.requests())
}
