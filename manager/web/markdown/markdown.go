// Package markdown renders Markdown that users wrote: CommonMark with tables, without raw HTML and script URLs.
//
// It owns the limits on such text. Several constructs take goldmark quadratic time or memory, so guards inside the
// parser stop it before it does that work.
//
// Invariant: whether a text is accepted depends on the text alone, never on a clock or on the machine's load.
package markdown

import (
	"fmt"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"

	"kiosc/cluster/fault"
)

// The guards have priority 0, so they run before goldmark's own parsers.
var engine = goldmark.New(goldmark.WithExtensions(extension.Table), goldmark.WithParserOptions(
	parser.WithBlockParsers(util.Prioritized(depthGuard{parser.NewBlockquoteParser()}, 0)),
	parser.WithParagraphTransformers(util.Prioritized(paragraphGuard{}, 0)),
	parser.WithInlineParsers(util.Prioritized(inlineGuard{}, 0)),
))

// Check returns an error for users if the text exceeds a limit. The caller limits its length.
func Check(source string) error {
	_, err := parse(source)
	return err
}

// Render returns the text as HTML that is safe to embed in a page, or the error of Check.
func Render(source string) (string, error) {
	document, err := parse(source)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	if err := engine.Renderer().Render(&out, []byte(source), document); err != nil {
		return "", fmt.Errorf("rendering Markdown: %w", err)
	}
	return out.String(), nil
}

func parse(source string) (document ast.Node, err error) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case *limit:
			err = fault.New(fault.Invalid, cause.message)
		default:
			panic(cause)
		}
	}()
	lines.check(strings.Count(source, "\n"))
	context, used := parser.NewContext(), new(usage)
	context.Set(usageKey, used)
	document = engine.Parser().Parse(text.NewReader([]byte(source)), parser.WithContext(context))
	used.checkTree(document, 0)
	return document, nil
}
