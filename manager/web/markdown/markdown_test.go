package markdown_test

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/extension"

	"kiosc/cluster/fault"
	"kiosc/docs"
	"kiosc/manager/web/markdown"
)

var repeat = strings.Repeat

func table(prefix string, columns, rows int) string {
	return prefix + repeat("|a", columns) + "|\r\n" + prefix + repeat("|-", columns) + "|\r\n" +
		repeat(prefix+"a\r\n", rows-1) + "\r\n"
}

var excessive = []struct{ name, text, reason string }{
	{"padded table", table("", 1000, 1000), "cells"},
	{"quoted table", table("> ", 1000, 1000), "cells"},
	{"many tables", repeat(table("", 100, 100), 6), "cells"},
	{"escaped pipes", "a|\n-|\n" + repeat("`\\|`\n", 1001), "vertical bars"},
	{"quotes", repeat(">", 256<<10), "nested"},
	{"lists", repeat("- ", 33) + "a", "nested"},
	{"emphasis", repeat("*", 1000) + "a" + repeat("*", 1000), "nested"},
	{"blank lines", "- a" + repeat("\n", 20_001), "lines"},
	{"open links", repeat("[a](", 16<<10), "too much markup"},
	{"open code spans", repeat("\\``", 2400) + repeat("a\n", 15_000), "too much markup"},
	{"open emphasis", repeat("*a_ ", 2600), "markup characters"},
	{"definitions", repeat("[a]: b\n", 2001), "link definitions"},
	{"references", "[a]: " + repeat("b", 100_000) + repeat("\n\n[a]", 5000), "URLs"},
}

func TestRender_RejectsExcessiveText(t *testing.T) {
	for _, c := range excessive {
		_, err := markdown.Render(c.text)
		require.ErrorContains(t, err, c.reason, c.name)
		require.Equal(t, fault.Invalid, fault.CodeOf(err), c.name)
	}
}

const prose = "Some *text* with `code`, a sample_name and a [link](https://example.org/some/page).\n"

func TestRender_LeavesLargeOrdinaryTextUnchanged(t *testing.T) {
	texts := []string{
		repeat(repeat(prose, 10)+"\n", 300),
		repeat(prose, 300),
		repeat("- "+prose, 3000),
		table("", 50, 1000),
		repeat("- ", 32) + "a",
		"```\n" + repeat(">[a](*_", 20_000) + "\n" + table("", 1000, 1000) + "```",
	}
	pages, err := fs.Glob(docs.Pages, "*.md")
	require.NoError(t, err)
	for _, name := range pages {
		page, err := docs.Pages.ReadFile(name)
		require.NoError(t, err)
		texts = append(texts, string(page))
	}
	unguarded := goldmark.New(goldmark.WithExtensions(extension.Table))
	for _, text := range texts {
		var want strings.Builder
		require.NoError(t, unguarded.Convert([]byte(text), &want))
		got, err := markdown.Render(text)
		require.NoError(t, err, "%.40q", text)
		require.True(t, want.String() == got, "%.40q", text)
	}
}

// BenchmarkRender compares each rejection with rendering ordinary text of the maximum length.
func BenchmarkRender(b *testing.B) {
	run := func(name, text string) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				markdown.Render(text)
			}
		})
	}
	run("ordinary", repeat(prose+"\n", 3000))
	for _, c := range excessive {
		run(c.name, c.text)
	}
}
