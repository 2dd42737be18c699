package state

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The recorded sequences do not reach every stored text, so a rewording that misses the table could pass the replay.
func TestReleasedTexts_MatchTheSource(t *testing.T) {
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	used := make(map[string]bool)
	for _, name := range files {
		if strings.HasPrefix(name, "legacy_text") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for n := range ast.Preorder(file) {
			used[stringLiteral(n)] = true
		}
	}
	verbs := regexp.MustCompile(`%.`)
	for _, text := range slices.Concat(level6Texts, releasedTexts) {
		assert.True(t, used[text.current], "no code has the text %q; update its row", text.current)
		used[text.released] = true
		assert.Equal(t, verbs.FindAllString(text.released, -1), verbs.FindAllString(text.current, -1), text.current)
	}
}

// stringLiteral returns the value of a string literal or a sum of them. Other operands count as empty.
func stringLiteral(n ast.Node) (value string) {
	switch n := n.(type) {
	case *ast.BasicLit:
		value, _ = strconv.Unquote(n.Value)
	case *ast.BinaryExpr:
		value = stringLiteral(n.X) + stringLiteral(n.Y)
	}
	return value
}
