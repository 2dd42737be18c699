package markdown

import (
	"bytes"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"

	"kiosc/cluster/msg"
)

// limit applies to a whole text. docs/internals/limits.md lists them.
type limit struct {
	max     int
	message msg.Text
}

func counted(most int, message func(int) msg.Text) *limit {
	return &limit{most, message(most)}
}

var (
	lines = counted(20_000, func(n int) msg.Text {
		return msg.New("The text has more than %d lines. Shorten it.", n)
	})
	depth = counted(32, func(n int) msg.Text {
		return msg.New("The text is nested more than %d levels deep. Use fewer nested lists and quotes.", n)
	})
	cells = counted(50_000, func(n int) msg.Text {
		return msg.New("The tables have more than %d cells. Upload large tables as files.", n)
	})
	escapedPipes = counted(1_000, func(n int) msg.Text {
		return msg.New("The tables have more than %d escaped vertical bars. Upload large tables as files.", n)
	})
	definitions = counted(2_000, func(n int) msg.Text {
		return msg.New("The text has more than %d link definitions. Use inline links.", n)
	})
	linkBytes  = &limit{1 << 20, "The URLs and titles of the links are too long in total. Use fewer or shorter links."}
	inlineWork = &limit{100_000_000, "The text has very long paragraphs with too much markup. Split them with blank " +
		"lines, or use a code block."}
	markers = counted(5_000, func(n int) msg.Text {
		return msg.New("A paragraph has more than %d markup characters. Split it with blank lines, or use a "+
			"code block.", n)
	})
)

// check panics with the limit if n exceeds it, because goldmark's hooks cannot return errors. parse recovers.
func (l *limit) check(n int) {
	if n > l.max {
		panic(l)
	}
}

// usage is how much of the limits a text has used so far.
type usage struct {
	cells, escapedPipes, definitions, linkBytes, inlineWork int

	block   ast.Node // whose inline markup is being parsed
	markers int      // in that block
}

var usageKey = parser.NewContextKey()

// levels is what a node adds to the nesting depth.
func levels(n ast.Node) int {
	switch n.Kind() {
	case ast.KindBlockquote, ast.KindList, ast.KindEmphasis, ast.KindImage:
		return 1
	}
	return 0
}

// depthGuard limits nested quotes and lists: each level scans its lines again. It never opens a block, so the embedded
// parser only says where one may begin.
type depthGuard struct{ parser.BlockParser }

func (depthGuard) Trigger() []byte { return []byte(">-+*0123456789") }

func (depthGuard) Open(parent ast.Node, _ text.Reader, _ parser.Context) (ast.Node, parser.State) {
	n := 0
	for ; parent != nil; parent = parent.Parent() {
		n += levels(parent)
	}
	depth.check(n)
	return nil, parser.NoChildren
}

// paragraphGuard sees each paragraph before it can become a table or link definitions.
type paragraphGuard struct{}

func (paragraphGuard) Transform(p *ast.Paragraph, reader text.Reader, pc parser.Context) {
	used := pc.Get(usageKey).(*usage)
	columns, rows, pipes, defines := 0, 0, 0, false
	for i := range p.Lines().Len() {
		segment := p.Lines().At(i)
		line := bytes.TrimSpace(segment.Value(reader.Source()))
		defines = defines || i == 0 && bytes.HasPrefix(line, []byte("["))
		if defines && bytes.Contains(line, []byte("]:")) {
			used.definitions++
		}
		pipes += bytes.Count(line, []byte(`\|`))
		if columns = max(columns, delimiterColumns(line)); columns > 0 {
			rows++
		}
	}
	if columns > 0 {
		used.cells += columns * rows // short rows are padded with empty cells
		used.escapedPipes += pipes
	}
	definitions.check(used.definitions)
	cells.check(used.cells)
	escapedPipes.check(used.escapedPipes)
}

// delimiterColumns returns the number of columns if the line may be a table's delimiter row, and otherwise 0.
func delimiterColumns(line []byte) int {
	if !bytes.Contains(line, []byte("-")) || len(bytes.Trim(line, "-:| \t\r\n\v\f")) > 0 {
		return 0
	}
	return bytes.Count(bytes.Trim(line, "|"), []byte("|")) + 1
}

// inlineGuard charges each markup character the length of its block, which is how far the parser may have to search for
// its counterpart.
type inlineGuard struct{}

// codeSpanLine is the extra charge per line for a backtick, whose search allocates a node for each line.
const codeSpanLine = 100

func (inlineGuard) Trigger() []byte { return []byte("*_[]<`") }

func (inlineGuard) Parse(block ast.Node, reader text.Reader, pc parser.Context) ast.Node {
	used := pc.Get(usageKey).(*usage)
	if used.block != block {
		used.block, used.markers = block, 0
	}
	used.markers++
	markers.check(used.markers)
	all := block.Lines()
	used.inlineWork += all.At(all.Len()-1).Stop - all.At(0).Start
	if reader.Peek() == '`' {
		used.inlineWork += codeSpanLine * all.Len()
	}
	inlineWork.check(used.inlineWork)
	return nil
}

// checkTree limits what makes rendering expensive. A link definition is written out at each of its uses.
func (u *usage) checkTree(n ast.Node, level int) {
	level += levels(n)
	depth.check(level)
	switch link := n.(type) {
	case *ast.Link:
		u.linkBytes += len(link.Destination) + len(link.Title)
	case *ast.Image:
		u.linkBytes += len(link.Destination) + len(link.Title)
	}
	linkBytes.check(u.linkBytes)
	for child := n.FirstChild(); child != nil; child = child.NextSibling() {
		u.checkTree(child, level)
	}
}
