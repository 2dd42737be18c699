package api

import (
	"slices"
	"strconv"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
)

func (a *API) registerStatistics(api fiber.Router) {
	a.route(api, "/statistics/:container<guid>", containerMedia, reading(answer(a.showStatistics))).
		get(about{
			summary: "Show the daily visits and users of a container and its published versions",
			right:   auth.ViewLogs,
			query: []query{
				{"from", "string", "First day, such as 2026-01-31. By default, the period has 30 days."},
				{"to", "string", "Last day. The default is today."},
			},
			out: client.Statistics{},
		})
	a.route(api, "/site-statistics", containerMedia, reading(answer(a.showRanking))).
		get(about{
			summary: "List the site's most used or unused containers and published versions",
			right:   auth.Administer,
			query: []query{
				{"days", "integer", "Length of the period, which ends today: 1 to 3660. The default is 30."},
				{"unused", "boolean", "List those without any request in the period. Reviewers never count."},
			},
			out: client.Ranking{},
		})
}

func (a *API) showStatistics(c *fiber.Ctx, actor auth.Actor) (client.Statistics, error) {
	return a.service.Apps.Statistics(actor, id(c, "container"), c.Query("from"), c.Query("to"))
}

func (a *API) showRanking(c *fiber.Ctx, actor auth.Actor) (out client.Ranking, err error) {
	if err := actor.CheckAdmin(); err != nil {
		return out, err
	}
	days, err := strconv.Atoi(c.Query("days", strconv.Itoa(apps.DefaultPeriod)))
	if err != nil {
		return out, fault.Field("days", "A valid integer is required.")
	}
	unused, err := strconv.ParseBool(c.Query("unused", "false"))
	if err != nil {
		return out, fault.Field("unused", "Must be a valid boolean.")
	}
	ranking, err := a.service.Apps.Ranking(actor, days, unused, slices.Clone)
	if err != nil {
		return out, err
	}
	out = client.Ranking{From: ranking.From, Containers: []client.Rank{}}
	if ranking.CountedSince != "" {
		out.CountedSince = &ranking.CountedSince
	}
	for _, r := range ranking.Ranks {
		out.Containers = append(out.Containers, client.Rank{
			Container:    r.ID,
			Title:        r.Title,
			IsVersion:    r.IsVersion,
			Project:      r.Project,
			ProjectTitle: r.ProjectTitle,
			Visits:       r.Visits,
			DateAccess:   timestampOrNull(r.LastUsed),
			DateCreated:  timestamp(r.CreatedAt),
		})
	}
	return out, nil
}
