package webui

import (
	"bytes"
	"fmt"
	"html/template"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	east "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"

	"kiosc/docs"
)

// manualIndexFile lists all other pages, in groups. It is the manual's home page and defines its sidebar.
const manualIndexFile = "README.md"

// The pages in internalsDir are for developers. They are served so that links to them work, but they are not searched,
// and the sidebar lists only their index.
const (
	internalsDir       = "internals/"
	internalsIndexFile = internalsDir + "README.md"
)

// manualDirs are the directories of docs.Pages that have pages.
var manualDirs = []string{"", internalsDir, internalsDir + "decisions/"}

// manual is the embedded documentation. It is immutable after loadManual.
type manual struct {
	pages    map[string]*manualPage // by URL
	index    []manualEntry
	sections []manualSection
}

type manualEntry struct{ group, label, href string }

type manualPage struct {
	Title    string
	Body     template.HTML   // without the title
	Contents []manualSection // the sections below the title
}

// manualSection is a heading and the plain text up to the next one.
type manualSection struct {
	Href, Page, Heading string
	Level               int
	text                string
}

var loadManual = sync.OnceValues(func() (*manual, error) {
	m := &manual{pages: make(map[string]*manualPage)}
	for _, dir := range manualDirs {
		files, err := fs.Glob(docs.Pages, dir+"*.md")
		if err != nil {
			return nil, fmt.Errorf("listing the manual's pages: %w", err)
		}
		for _, file := range files {
			if err := m.add(file); err != nil {
				return nil, fmt.Errorf("rendering %s of the manual: %w", file, err)
			}
		}
	}
	return m, nil
})

func (m *manual) add(file string) error {
	source, err := docs.Pages.ReadFile(file)
	if err != nil {
		return err
	}
	markdown := goldmark.New(goldmark.WithExtensions(extension.Table),
		goldmark.WithParserOptions(parser.WithAutoHeadingID()))
	doc := markdown.Parser().Parse(text.NewReader(source))
	title, ok := doc.FirstChild().(*ast.Heading)
	if !ok {
		return fmt.Errorf("line 1 of %s is not a heading", file)
	}
	rewriteManualLinks(doc, source, path.Dir(file))
	rewriteManualImages(doc, path.Dir(file))
	sections := splitSections(doc, source, manualURL(file))
	if file == manualIndexFile {
		m.index = slices.DeleteFunc(readIndex(doc, source), func(e manualEntry) bool {
			return strings.HasPrefix(e.href, manualPath+internalsDir) && e.href != manualURL(internalsIndexFile)
		})
	} else if !strings.HasPrefix(file, internalsDir) {
		m.sections = append(m.sections, sections...)
	}
	doc.RemoveChild(doc, title)
	var out strings.Builder
	if err := markdown.Renderer().Render(&out, source, doc); err != nil {
		return err
	}
	// Wide tables and examples scroll, so they must be reachable by keyboard. goldmark has dropped any raw HTML.
	scrolls := strings.NewReplacer("<table>", `<table tabindex="0">`, "<pre>", `<pre tabindex="0">`)
	body := noEmptyHeaders(scrolls.Replace(out.String()))
	m.pages[manualURL(file)] = &manualPage{Title: sections[0].Page, Body: body, Contents: sections[1:]}
	return nil
}

func manualURL(file string) string {
	if file == manualIndexFile {
		return manualPath
	}
	return manualPath + strings.TrimSuffix(file, ".md")
}

// splitSections splits a document that starts with its title at each heading.
func splitSections(doc ast.Node, source []byte, href string) (sections []manualSection) {
	title := plainText(doc.FirstChild(), source)
	for block := doc.FirstChild(); block != nil; block = block.NextSibling() {
		heading, is := block.(*ast.Heading)
		if !is {
			last := &sections[len(sections)-1]
			last.text = strings.TrimSpace(last.text + " " + plainText(block, source))
			continue
		}
		section := manualSection{Href: href, Page: title, Heading: plainText(heading, source), Level: heading.Level}
		if id, has := heading.AttributeString("id"); has && len(sections) > 0 {
			section.Href = fmt.Sprintf("%s#%s", href, id)
		}
		sections = append(sections, section)
	}
	return sections
}

// readIndex returns the links to pages in the index's lists, each with the heading above it.
func readIndex(doc ast.Node, source []byte) (entries []manualEntry) {
	var group string
	for block := doc.FirstChild(); block != nil; block = block.NextSibling() {
		switch block.Kind() {
		case ast.KindHeading:
			group = plainText(block, source)
		case ast.KindList:
			for _, link := range linksIn(block) {
				entries = append(entries, manualEntry{group, plainText(link, source), string(link.Destination)})
			}
		}
	}
	return entries
}

// descendants returns a node and all nodes below it, in document order. It skips the alt text of images.
func descendants(n ast.Node) []ast.Node {
	all := []ast.Node{n}
	if n.Kind() == ast.KindImage {
		return all
	}
	for child := n.FirstChild(); child != nil; child = child.NextSibling() {
		all = append(all, descendants(child)...)
	}
	return all
}

func linksIn(root ast.Node) (links []*ast.Link) {
	for _, n := range descendants(root) {
		if link, is := n.(*ast.Link); is {
			links = append(links, link)
		}
	}
	return links
}

// plainText returns the text below a node on one line, without markup.
func plainText(root ast.Node, source []byte) string {
	var out bytes.Buffer
	for _, n := range descendants(root) {
		if n.Type() == ast.TypeBlock {
			out.WriteByte(' ')
		}
		switch n := n.(type) {
		case *ast.Text:
			out.Write(n.Value(source))
			if n.SoftLineBreak() {
				out.WriteByte(' ')
			}
		case *ast.String:
			out.Write(n.Value)
		case *ast.AutoLink:
			out.Write(n.Label(source))
		case *ast.FencedCodeBlock:
			out.Write(n.Lines().Value(source))
		case *east.TableCell:
			if n.HasChildren() {
				out.WriteString("· ")
			}
		}
	}
	return strings.Join(strings.Fields(out.String()), " ")
}

// rewriteManualLinks points the links of a page in dir to the URLs of other pages. Links to other files of the
// repository become text.
func rewriteManualLinks(doc ast.Node, source []byte, dir string) {
	for _, link := range linksIn(doc) {
		u, err := url.Parse(string(link.Destination))
		if err != nil || u.Host != "" || u.Path == "" {
			continue
		}
		file := path.Join(dir, u.Path)
		target, err := docs.Pages.ReadFile(file)
		if err != nil {
			for child := link.FirstChild(); child != nil; child = link.FirstChild() {
				link.Parent().InsertBefore(link.Parent(), link, child)
			}
			link.Parent().RemoveChild(link.Parent(), link)
			continue
		}
		// A file name means nothing to a reader of the built-in manual, so it is replaced with the page's title.
		if label, is := link.FirstChild().(*ast.Text); is && bytes.HasSuffix(label.Value(source), []byte(".md")) {
			title, _, _ := bytes.Cut(target, []byte("\n"))
			link.ReplaceChild(link, label, ast.NewString(bytes.TrimPrefix(title, []byte("# "))))
		}
		u.Path = manualURL(file)
		link.Destination = []byte(u.String())
	}
}
