package webui

import (
	"io"
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/service/search"
)

func (ui *UI) registerSearch(app *fiber.App) {
	app.Get("/search/", ui.page(ui.search))
	app.Get("/search/ajax", ui.data(ui.searchForScript))
	app.Get("/project/search/results/", ui.page(redirectToSearch))
	app.Get("/project/search/advanced", ui.page(redirectToSearch))
}

// redirectToSearch serves the search URLs of the original Kiosc.
func redirectToSearch(v *request) error {
	if terms := v.Query("s"); terms != "" {
		return v.Redirect("/search/?q=" + url.QueryEscape(terms))
	}
	return v.Redirect("/search/")
}

// hit is something that was found. Its JSON is what the box of the pages' script reads.
type hit struct {
	// Type is what it is, in a word for people.
	Type    msg.Text `json:"type"`
	Title   string   `json:"title"`
	About   string   `json:"about"`
	Project string   `json:"project"` // title
	Href    string   `json:"href"`
	// Status is that of an app, translated.
	Status string `json:"status,omitempty"`
}

type searchPage struct {
	frame
	Query string
	Hits  []hit
	More  bool
	// Mistake says what is wrong with the query.
	Mistake msg.Text
}

var searchTemplate = parse("search.html")

// Render writes the page.
func (p searchPage) Render(w io.Writer) error { return searchTemplate.Execute(w, p) }

var kindLabels = map[search.Kind]msg.Text{search.Project: "project", search.Category: "category",
	search.Container: "app", search.Template: "template", search.File: "file", search.User: "user"}

// hitOf leads to what was found.
func hitOf(h search.Hit) hit {
	shown := hit{Type: kindLabels[h.Kind], Title: h.Title, About: h.About, Project: h.ProjectTitle}
	switch h.Kind {
	case search.Project, search.Category:
		shown.Href = "/project/" + h.ID
	case search.Container:
		shown.Href = "/containers/detail/" + h.ID
	case search.Template:
		shown.Href = templateAddress(h.Project, h.ID, "detail")
	case search.File:
		shown.Href = "/files/" + h.Project
		if h.Folder != "" {
			shown.Href = "/files/folder/" + h.Folder
		}
	case search.User:
		shown.Href = userPath + h.ID
	}
	return shown
}

func (ui *UI) find(v *request) (query string, hits []hit, more bool, err error) {
	query = strings.Clone(v.Query("q"))
	found, more, err := ui.svc.Search.Find(v.Actor, query)
	if err != nil {
		return query, nil, false, err
	}
	var ids []string
	for _, h := range found {
		if h.Kind == search.Container {
			ids = append(ids, h.ID)
		}
	}
	statuses, err := ui.svc.Apps.Statuses(v.Actor, ids)
	hits = make([]hit, len(found))
	for i, h := range found {
		hits[i] = hitOf(h)
		if status, ok := statuses[h.ID]; ok {
			hits[i].Status = languageOf(v.Ctx).Text(status.Text())
		}
	}
	return query, hits, more, err
}

func (ui *UI) search(v *request) error {
	query, hits, more, err := ui.find(v)
	p := searchPage{frame: ui.frame(v, "Search"), Query: query, Hits: hits, More: more}
	if fault.CodeOf(err) == fault.Invalid {
		_, p.Mistake = answer(err)
		err = nil
	}
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) searchForScript(v *request) error {
	_, hits, more, err := ui.find(v)
	if err != nil {
		return err
	}
	return v.JSON(fiber.Map{"hits": hits, "more": more})
}
