package webui

import (
	"bytes"
	"fmt"
	"html/template"
	"io"
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"
	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"

	"kiosc/cluster/msg"
	"kiosc/docs"
)

const manualPath = "/manual/"

// manualPages are the manual's pages, first those for users.
var manualPages = []struct {
	name  string
	label msg.Text
}{
	{"manual", "Manual"}, {"cookbook", "Cookbook"}, {"visitors", "Visitors and instances"}, {"volumes", "Volumes"},
	{"snapshots", "Snapshots"}, {"disk-limits", "Disk limits"}, {"image-archive", "Image archive"},
	{"permissions", "Permissions"}, {"install", "Installation"}, {"settings", "Settings"}, {"cluster", "Clusters"},
	{"upgrading", "Upgrading"}, {"https", "HTTPS"}, {"security", "Security"}, {"monitoring", "Monitoring"},
	{"store", "Content store"}, {"disaster-recovery", "Disaster recovery"},
	{"cli", "Commands"}, {"CHANGELOG", "Changes"},
}

func (ui *UI) registerManual(app *fiber.App) {
	app.Get(manualPath, ui.page(ui.manual))
	app.Get(manualPath+":page", ui.page(ui.manual))
}

type manualPage struct {
	frame
	Pages []projectTab
	Text  template.HTML
}

var manualTemplate = parse("manual.html")

// Render writes the page.
func (p manualPage) Render(w io.Writer) error { return manualTemplate.Execute(w, p) }

func (ui *UI) manual(v *request) error {
	name := v.Params("page", manualPages[0].name)
	source, err := docs.Pages.ReadFile(name + ".md")
	if err != nil {
		return errNoPage
	}
	p := manualPage{frame: ui.frame(v, "Manual")}
	if p.Text, err = manualText(source); err != nil {
		return err
	}
	for _, page := range manualPages {
		if page.name == name {
			p.Title = p.Language.Text(page.label)
		}
		p.Pages = append(p.Pages, projectTab{page.label, manualPath + page.name, page.name == name})
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// manuals reads Markdown whose headings can be linked to.
var manuals = goldmark.New(goldmark.WithExtensions(extension.Table),
	goldmark.WithParserOptions(parser.WithAutoHeadingID()))

// manualText is a page of the manual as HTML. Its links lead to other pages here; those to files of the repository are
// left as text.
func manualText(source []byte) (template.HTML, error) {
	page := manuals.Parser().Parse(text.NewReader(source))
	var links []*ast.Link
	err := ast.Walk(page, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if link, is := n.(*ast.Link); is && entering {
			links = append(links, link)
		}
		return ast.WalkContinue, nil
	})
	for _, link := range links {
		to, title, ok := manualLink(string(link.Destination))
		if ok {
			if only, is := link.FirstChild().(*ast.Text); is && bytes.HasSuffix(only.Value(source), []byte(".md")) {
				link.ReplaceChild(link, only, ast.NewString([]byte(title))) // no file here
			}
			link.Destination = []byte(to)
			continue
		}
		for child := link.FirstChild(); child != nil; child = link.FirstChild() {
			link.Parent().InsertBefore(link.Parent(), link, child)
		}
		link.Parent().RemoveChild(link.Parent(), link)
	}
	var out bytes.Buffer
	if err == nil {
		err = manuals.Renderer().Render(&out, source, page)
	}
	if err != nil {
		return "", fmt.Errorf("making a page of the manual: %w", err)
	}
	html := noEmptyHeaders(out.String()) // from the program's own files, and without their raw HTML
	// Wide tables and examples scroll, on phones by a finger and elsewhere by the keyboard.
	scrolls := strings.NewReplacer("<table>", `<table tabindex="0">`, "<pre>", `<pre tabindex="0">`)
	return template.HTML(scrolls.Replace(string(html))), nil
}

// noEmptyHeaders takes a table's headers without a text for plain cells. Markdown can't have a table without headers,
// and screen readers would announce them with each cell below.
func noEmptyHeaders(html string) template.HTML {
	return template.HTML(strings.ReplaceAll(html, "<th></th>", "<td></td>"))
}

// manualLink is where a link of a page leads, and what is there called; ok is false for what is no page.
func manualLink(to string) (href, title string, ok bool) {
	u, err := url.Parse(to)
	if err != nil || u.Host != "" || u.Path == "" {
		return to, to, err == nil
	}
	page, err := docs.Pages.ReadFile(u.Path)
	if err != nil {
		return "", "", false
	}
	heading, _, _ := strings.Cut(string(page), "\n")
	u.Path = manualPath + strings.TrimSuffix(u.Path, ".md")
	return u.String(), strings.TrimPrefix(heading, "# "), true
}
