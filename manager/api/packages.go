package api

import (
	"strconv"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

func (a *API) registerPackages(api fiber.Router) {
	a.route(api, "/packages/:container<guid>", containerMedia, reading(answer(a.showPackages))).
		get(about{
			summary: "List the installed packages of a revision or a published version",
			right:   auth.ViewLogs,
			query:   []query{{"revision", "integer", "Revision number. The default is the current revision."}},
			out:     client.PackageList{},
		})
}

// queriedRevision returns 0 if the URL has none.
func queriedRevision(c *fiber.Ctx, name string) (uint64, error) {
	text := c.Query(name)
	number, err := strconv.ParseUint(text, 10, 63)
	if text != "" && (err != nil || number == 0) {
		return 0, fault.Field(name, "Enter a revision number of 1 or higher.")
	}
	return number, nil
}

func (a *API) showPackages(c *fiber.Ctx, actor auth.Actor) (out client.PackageList, err error) {
	revision, err := queriedRevision(c, "revision")
	if err != nil {
		return out, err
	}
	list, err := a.service.Deploy.Packages(c.UserContext(), actor, id(c, "container"), revision)
	out = client.PackageList{
		Revision:     list.Revision,
		Recorded:     list.Recorded,
		Language:     orNull(string(list.Language)),
		Version:      orNull(list.Version),
		Architecture: orNull(list.Architecture),
		Packages:     []client.Package{},
		Warnings:     append([]string{}, msg.Strings(list.Warnings)...),
	}
	for _, p := range list.Packages {
		out.Packages = append(out.Packages, client.Package{
			Ecosystem: string(p.Ecosystem),
			Name:      p.Name,
			Version:   p.Version,
			Build:     orNull(p.Build),
			Source:    p.Source,
			SHA256:    orNull(p.SHA256),
		})
	}
	return out, err
}
