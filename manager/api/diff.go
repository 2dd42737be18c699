package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/deploy"
)

func (a *API) registerDiff(api fiber.Router) {
	a.route(api, "/diff/:container<guid>", containerMedia, reading(answer(a.showDiff))).
		get(about{
			summary: "Compare the settings, packages and files of two revisions",
			right:   auth.ViewLogs,
			query: []query{
				{"from", "integer", "Revision to compare with. The default is the one before to."},
				{"to", "integer", "Revision number. The default is the current revision."},
				{"path", "string", "Compare only this file."},
			},
			out: client.RevisionDiff{},
		})
}

func (a *API) showDiff(c *fiber.Ctx, actor auth.Actor) (out client.RevisionDiff, err error) {
	from, err := queriedRevision(c, "from")
	if err != nil {
		return out, err
	}
	to, err := queriedRevision(c, "to")
	if err != nil {
		return out, err
	}
	changes, err := a.service.Deploy.Diff(c.UserContext(), actor, id(c, "container"), from, to, c.Query("path"))
	if err != nil {
		return out, err
	}
	history, err := a.service.Apps.History(actor, id(c, "container"))
	out = client.RevisionDiff{Changes: changesOf(changes), Settings: []client.SettingChange{}}
	if err != nil || changes.From == 0 {
		return out, err
	}
	for _, d := range history.Differences(changes.From, changes.To) {
		for _, value := range []*string{&d.Before, &d.After} {
			if d.Secret && *value != "" {
				*value = spec.Masked // the variable may be public in one of the revisions
			}
		}
		out.Settings = append(out.Settings, client.SettingChange{
			Field:    d.Field,
			Variable: orNull(d.Variable),
			Before:   d.Before,
			After:    d.After,
		})
	}
	return out, nil
}

func changesOf(c deploy.Changes) client.Changes {
	out := client.Changes{
		From:         revisionOrNull(c.From),
		To:           c.To,
		Files:        []client.FileChange{},
		Packages:     []client.PackageChange{},
		FileCount:    c.FileCount,
		PackageCount: c.PackageCount,
		Warnings:     append([]string{}, msg.Strings(c.Warnings)...),
	}
	for _, f := range c.Files {
		out.Files = append(out.Files, client.FileChange{
			BundleChange: asBundleChange(f.Change),
			Diff:         f.Diff,
			Note:         f.Note.String(),
			Deferred:     f.Deferred,
		})
	}
	for _, p := range c.Packages {
		out.Packages = append(out.Packages, client.PackageChange{
			Ecosystem: p.Ecosystem,
			Name:      p.Name,
			Before:    orNull(p.Before),
			After:     orNull(p.After),
		})
	}
	return out
}
