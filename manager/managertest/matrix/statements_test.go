package matrix_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const root = "../../.."

// proof is a test as the documentation names it: a package, and a test or one of its subtests.
var proof = regexp.MustCompile("^`([a-z0-9/]+) (Test[A-Za-z0-9_]+)(?:/([A-Za-z0-9]+))?`$")

// proofs are the sources of tests by their packages, as far as they were read.
type proofs map[string]string

// find requires that there is each of the tests that a cell names.
func (p proofs) find(t *testing.T, cell string) {
	t.Helper()
	for named := range strings.SplitSeq(cell, ",") {
		found := proof.FindStringSubmatch(strings.TrimSpace(named))
		require.NotNil(t, found, "%q in %s", named, cell)
		dir, test, sub := found[1], found[2], found[3]
		if _, read := p[dir]; !read {
			files, err := filepath.Glob(filepath.Join(root, dir, "*_test.go"))
			require.NoError(t, err)
			for _, file := range files {
				source, err := os.ReadFile(file)
				require.NoError(t, err)
				p[dir] += string(source)
			}
		}
		require.Contains(t, p[dir], "\nfunc "+test+"(t *testing.T) {", cell)
		if sub != "" {
			require.Contains(t, p[dir], `"`+sub+`":`, cell)
		}
	}
}

// rowsOf are the cells of the tables of a page whose first column has a title.
func rowsOf(t *testing.T, page, title string) (rows [][]string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "docs", page))
	require.NoError(t, err)
	in := false
	for line := range strings.Lines(string(text)) {
		switch cells := strings.Split(strings.TrimSpace(line), "|"); {
		case !strings.HasPrefix(line, "|"):
			in = false
		case strings.TrimSpace(cells[1]) == title:
			in = true
		case in && !strings.HasPrefix(line, "|---"):
			require.Len(t, cells, 5, line)
			rows = append(rows, cells[1:4])
		}
	}
	return rows
}

// TestTheTableOfStatementsNamesRealTests keeps docs/internals/statements.md from naming tests that there are no more.
func TestTheTableOfStatementsNamesRealTests(t *testing.T) {
	tests := proofs{}
	rows := rowsOf(t, "internals/statements.md", "Statement")
	for _, cells := range rows {
		here := strings.TrimSpace(cells[1])
		require.True(t, strings.HasPrefix(here, "same") || strings.HasPrefix(here, "differs: "), cells)
		tests.find(t, cells[2])
	}
	require.Greater(t, len(rows), 90)
}

// TestTheTableOfAHostileAppNamesRealTests is for the rows of docs/internals/isolation.md that have a test of their own.
func TestTheTableOfAHostileAppNamesRealTests(t *testing.T) {
	tests, named := proofs{}, 0
	for _, cells := range rowsOf(t, "internals/isolation.md", "A hostile app tries to") {
		if strings.TrimSpace(cells[2]) != "" {
			tests.find(t, cells[2])
			named++
		}
	}
	require.NotZero(t, named)
}
