package webui

import (
	"html/template"
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
)

const manualPath = "/manual/"

// movedManualPages maps the pages of earlier releases to their successors. A page that was split maps to its main part.
var movedManualPages = map[string]string{
	"manual": "", "README": "", "access": "permissions", "operations": "troubleshooting", "web": "https",
	"moving-in": "migration", "visitors": "instances",
}

func (ui *UI) registerManual(app *fiber.App) {
	app.Get(manualPath, ui.page(ui.manual))
	app.Get(manualPath+":page", ui.page(ui.manual))
}

// manualView shows a page of the manual, or the results of a search.
type manualView struct {
	frame
	Page     *manualPage // nil for a search
	Query    string
	MaxQuery int
	TooLong  bool
	Hits     []manualHit
	More     bool // there are more hits than shown
}

var manualTemplate = parse("manual.html")

// Render writes the page.
func (p manualView) Render(w io.Writer) error { return manualTemplate.Execute(w, p) }

func (ui *UI) manual(v *request) error {
	name := v.Params("page")
	if to, moved := movedManualPages[name]; moved {
		return v.Redirect(manualPath+to, fiber.StatusMovedPermanently)
	}
	m, err := loadManual()
	if err != nil {
		return err
	}
	page, exists := m.pages[manualPath+name]
	if !exists {
		return errNoPage
	}
	p := manualView{frame: ui.frame(v, "Manual"), Query: strings.TrimSpace(v.Query("q")), MaxQuery: maxManualQuery}
	status, here := fiber.StatusOK, ""
	switch {
	case p.Query == "":
		p.Page, p.Title, here = page, page.Title, manualPath+name
	case len([]rune(p.Query)) > maxManualQuery:
		p.TooLong, status = true, fiber.StatusBadRequest
	default:
		p.Hits, p.More = m.search(p.Query)
	}
	p.Sidebar = &sidebar{Label: "Manual", Title: "Manual"}
	p.Sidebar.add("", navLink{Label: "Overview", Href: manualPath, Here: here == manualPath})
	for _, e := range m.index {
		p.Sidebar.add(msg.Verbatim(e.group), navLink{Label: msg.Verbatim(e.label), Href: e.href, Here: e.href == here})
	}
	return render(v.Ctx, status, p)
}

// noEmptyHeaders turns a table's empty header cells into plain cells. Markdown has no tables without headers, and
// screen readers would announce them with each cell below.
func noEmptyHeaders(html string) template.HTML {
	return template.HTML(strings.ReplaceAll(html, "<th></th>", "<td></td>"))
}
