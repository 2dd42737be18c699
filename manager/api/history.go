package api

import (
	"slices"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// versionJSON is a definition that a container has or had. Sent to the address that updates the container, it is taken
// back.
type versionJSON struct {
	Version uint64  `json:"version"`
	Date    string  `json:"date"`
	User    *string `json:"user"` // name; null for what was defined before there was a history
	Via     *string `json:"via"`  // how, where not on a page
	// Changed are the names of the fields that differ from the version before.
	Changed []string `json:"changed"`
	specJSON
}

// MarshalJSON implements json.Marshaler.
func (v versionJSON) MarshalJSON() ([]byte, error) {
	type own versionJSON
	return withSpec(own(v), v.specJSON)
}

func (a *API) registerHistory(api fiber.Router) {
	a.route(api, "/history/:container<guid>", containerMedia, reading(a.showHistory)).
		get(about{
			summary: "List the definitions that a container has had, the present one first",
			right:   auth.ViewLogs,
			query:   []query{pageQuery},
			out:     listOf[versionJSON](),
		})
}

func (a *API) showHistory(c *fiber.Ctx, actor auth.Actor) error {
	all, err := a.service.Apps.History(actor, id(c, "container"))
	if err != nil {
		return err
	}
	return list(c, all, func(v apps.Version) (versionJSON, error) {
		out := versionJSON{
			Version:  v.Number,
			Date:     dateText(v.Time),
			User:     orNull(v.User),
			Via:      orNull(v.Via),
			Changed:  []string{},
			specJSON: specJSON{&v.Spec},
		}
		if _, before := all.Version(v.Number - 1); before {
			for _, d := range all.Differences(v.Number-1, v.Number) {
				out.Changed = append(out.Changed, d.Field)
			}
			out.Changed = slices.Compact(out.Changed)
		}
		return out, nil
	})
}
