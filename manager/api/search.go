package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
)

func (a *API) registerSearch(api fiber.Router) {
	a.route(api, "/search", projectMedia, reading(a.search)).
		get(about{
			summary: "Search projects, containers, templates, small files and, for administrators, users",
			query: []query{{"q", "string", "Search terms, all of which must match. Add a filter such as " +
				"type:container to search only one type."}},
			out: client.SearchResult{},
		})
}

func (a *API) search(c *fiber.Ctx, actor auth.Actor) error {
	hits, more, err := a.service.Search.Find(actor, c.Query("q"))
	if err != nil {
		return err
	}
	out := client.SearchResult{Results: make([]client.SearchHit, len(hits)), More: more}
	for i, h := range hits {
		out.Results[i] = client.SearchHit{
			Type:         string(h.Kind),
			UUID:         h.ID,
			Title:        h.Title,
			Description:  h.About,
			Project:      orNull(h.Project),
			ProjectTitle: orNull(h.ProjectTitle),
		}
	}
	return render(c, fiber.StatusOK, out)
}
