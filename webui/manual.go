package webui

import (
	"html/template"
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
)

const manualPath = "/manual/"

// loginHelpPage is the only page of the manual that needs no login.
const loginHelpPage = "login"

// movedManualPages maps the pages of earlier releases to their successors, as "page" or "page#anchor". A page that was
// split maps to its main part.
var movedManualPages = map[string]string{
	"CONTRIBUTING":            "internals/CONTRIBUTING",
	"README":                  "",
	"access":                  "permissions",
	"architecture":            "internals/architecture",
	"audit-log":               "monitoring#audit-log",
	"authentication":          "users",
	"backup-format":           "internals/backup-format",
	"cluster":                 "hosts#high-availability",
	"dependency-files":        "dependencies#dependency-files",
	"deploy-plan":             "dependencies",
	"directory-accounts":      "users#directory-accounts",
	"disaster-recovery":       "backups#disaster-recovery",
	"disk-limits":             "site#disk-limits",
	"docker":                  "hosts#docker-engine",
	"egress":                  "site#egress-policies",
	"email":                   "monitoring#email",
	"files":                   "volumes#small-files",
	"https":                   "install#https",
	"identity":                "instances#user-identity",
	"image-archive":           "backups#image-archive",
	"input":                   "container-fields#values",
	"limits":                  "container-fields#limits",
	"long-running-operations": "apps#long-running-operations",
	"manual":                  "",
	"migration":               "upgrading#migrate-from-kiosc-05",
	"moving-in":               "upgrading#migrate-from-kiosc-05",
	"operations":              "troubleshooting",
	"performance":             "internals/performance",
	"projects":                "sharing#projects",
	"registries":              "cookbook#private-registries",
	"reliability":             "internals/reliability",
	"remote-sites":            "users#remote-sites",
	"replicas":                "instances#replicas",
	"rstudio":                 "deploying#publish-from-rstudio-r-python-and-quarto",
	"runtimes":                "deploying#templates-for-code",
	"safe-updates":            "deploying#safe-updates",
	"snapshots":               "volumes#snapshots",
	"statements":              "internals/statements",
	"store":                   "backups#content-store",
	"stored-format":           "internals/stored-format",
	"suspension":              "apps#suspension",
	"templates":               "cookbook#templates",
	"version-access":          "published-versions#permanent-url",
	"version-archives":        "published-versions#export-an-archive",
	"visitors":                "instances",
	"volume-files":            "volumes#upload-and-download-files",
	"web":                     "install#https",
}

func (ui *UI) registerManual(app *fiber.App) {
	app.Get(manualPath, ui.page(ui.manualIn("")))
	app.Get(manualPath+loginHelpPage, ui.open(ui.loginHelp))
	for _, dir := range manualDirs {
		app.Get(manualPath+dir+":page", ui.page(ui.manualIn(dir)))
	}
	app.Get(manualPath+manualImageDir+":name", ui.data(manualImage))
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

// manualIn serves the pages of one of manualDirs.
func (ui *UI) manualIn(dir string) handler {
	return func(v *request) error { return ui.manual(v, dir+v.Params("page")) }
}

func (ui *UI) manual(v *request, name string) error {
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
	if strings.HasPrefix(here, manualPath+internalsDir) {
		here = manualURL(internalsIndexFile)
	}
	p.Sidebar = &sidebar{Label: "Manual", Title: "Manual"}
	p.Sidebar.add("", navLink{Label: "Overview", Href: manualPath, Here: here == manualPath})
	for _, e := range m.index {
		p.Sidebar.add(msg.Verbatim(e.group), navLink{Label: msg.Verbatim(e.label), Href: e.href, Here: e.href == here})
	}
	return render(v.Ctx, status, p)
}

// loginHelp shows loginHelpPage. Without a login, it has neither the sidebar nor the search, which would reveal other
// pages.
func (ui *UI) loginHelp(c *fiber.Ctx) error {
	if v, err := ui.loggedIn(c); err == nil {
		return ui.manual(v, loginHelpPage)
	}
	m, err := loadManual()
	if err != nil {
		return err
	}
	page, exists := m.pages[manualPath+loginHelpPage]
	if !exists {
		return errNoPage
	}
	p := manualView{frame: ui.plainFrame(c, "Manual"), Page: page}
	p.Title, p.Neutral = page.Title, ui.reviews(c)
	return render(c, fiber.StatusOK, p)
}

// noEmptyHeaders turns a table's empty header cells into plain cells. Markdown has no tables without headers, and
// screen readers would announce them with each cell below.
func noEmptyHeaders(html string) template.HTML {
	return template.HTML(strings.ReplaceAll(html, "<th></th>", "<td></td>"))
}
