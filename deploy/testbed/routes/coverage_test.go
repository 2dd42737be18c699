//go:build e2e

package routes_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var fieldAccess = regexp.MustCompile(`\.(?:Query(?:Int|Bool)?|FormValue|Peek|PeekMulti)\("(\w+)"[,)]`)

// requireAllFields finds fields that handlers read but that no form, link or OpenAPI description reveals.
func requireAllFields(t *testing.T, swept map[string]int) {
	for _, dir := range []string{"webui", "manager/api"} {
		files, err := filepath.Glob("../../../" + dir + "/*.go")
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			for _, match := range fieldAccess.FindAllStringSubmatch(string(source), -1) {
				assert.Positive(t, swept[match[1]], "%s reads the field %s: add it to samples.go", file, match[1])
			}
		}
	}
}
