package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestArguments_InvalidText(t *testing.T) {
	const latin1 = "J\xf6rg"
	for field, args := range map[string][]string{
		"username":      {"user", "add", latin1},
		"set":           {"node", "label", "d1", "room=" + latin1},
		"environment":   {"template", "create", "--title", "a", "--env", "A=" + latin1},
		"--environment": {"template", "create", "--title", "a", "--environment", `{"A":"` + latin1 + `"}`},
	} {
		f := newFake(t)
		_, stderr, code := f.run(args...)
		require.Contains(t, stderr, field+" contains invalid text")
		require.Equal(t, 2, code, stderr)
		require.Empty(t, f.requests())
	}
}
