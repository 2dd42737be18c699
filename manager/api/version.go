package api

import (
	"cmp"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/versions"
)

func (a *API) registerVersions(api fiber.Router) {
	a.route(api, "/versions/:container<guid>", containerMedia,
		methods{fiber.MethodGet: a.listVersions, fiber.MethodHead: a.listVersions, fiber.MethodPost: a.publish}).
		get(about{
			summary: "List a container's published versions, including withdrawn ones, newest first",
			right:   auth.ViewContainer,
			query:   []query{pageQuery},
			out:     listOf[client.PublishedVersion](),
		}).
		post(about{
			summary: "Publish a revision as a version, which can take minutes; with progress, the response has " +
				"status 200 and one JSON object per line, the last with a version or an error",
			right:  auth.PublishVersion,
			in:     client.PublishInput{},
			needs:  []string{"name"},
			out:    client.PublishedVersion{},
			status: fiber.StatusCreated,
		})
	a.route(api, "/versions/:container<guid>/plan", containerMedia, reading(answer(a.planVersion))).
		get(about{
			summary: "List what a new version would and would not freeze",
			right:   auth.PublishVersion,
			query: []query{{"name", "string", "Version name to check."},
				{"revision", "integer", "Revision number. The default is the current revision."}},
			out: client.VersionPlan{},
		})
	a.route(api, "/versions/project/:project<guid>", containerMedia, reading(a.listProjectVersions)).
		get(about{
			summary: "List a project's published versions, newest first",
			right:   auth.ViewContainer,
			query:   []query{pageQuery},
			out:     listOf[client.PublishedVersion](),
		})
	a.route(api, "/version/:version<guid>", containerMedia, reading(answer(a.showVersion))).
		get(about{summary: "Show a published version", right: auth.ViewContainer, out: client.PublishedVersion{}})
	a.route(api, "/version/:version<guid>/withdraw", containerMedia, methods{fiber.MethodPost: answer(a.withdraw)}).
		post(about{
			summary: "Withdraw a published version permanently",
			right:   auth.WithdrawVersion,
			in:      client.WithdrawInput{},
			out:     client.PublishedVersion{},
		})
}

// site is the base of permanent URLs.
func (a *API) site(c *fiber.Ctx) string { return strings.Clone(cmp.Or(a.opts.Site, c.BaseURL())) }

func asVersion(site string, v *versions.View) client.PublishedVersion {
	out := client.PublishedVersion{
		UUID:            v.ID,
		Project:         v.Project,
		Container:       orNull(v.App),
		Name:            v.Name,
		Title:           v.Title,
		Revision:        v.Revision,
		URL:             site + v.Path(),
		Status:          v.Container.Status.Shown().String(),
		AppStatus:       string(v.AppStatus),
		Published:       timestamp(v.PublishedAt),
		VersionContents: asContents(v.Contents),
		Unprotected:     v.Damage.Text().String(),
	}
	if out.Public = v.Public; !v.Check.At.IsZero() {
		out.LastCheck = &client.VersionCheck{Date: timestamp(v.Check.At), Result: string(v.Check.Result),
			Reason: v.Check.Reason}
	}
	if t := v.Tombstone; t != nil {
		out.Status, out.AppStatus = client.VersionWithdrawn, client.VersionWithdrawn
		out.Withdrawal = &client.VersionWithdrawal{Date: timestamp(t.At), User: t.User, Reason: t.Reason}
		return out
	}
	if out.User = orNull(v.Container.Version.User); v.Container.Asleep() {
		out.Status = client.VersionAsleep
	}
	return out
}

func asContents(c versions.Contents) client.VersionContents {
	items := func(all []versions.Item) []client.VersionItem {
		out := []client.VersionItem{}
		for _, i := range all {
			out = append(out,
				client.VersionItem{Kind: string(i.Kind), Name: i.Name, Size: i.Size, Text: i.Text.String()})
		}
		return out
	}
	return client.VersionContents{Frozen: items(c.Frozen), NotFrozen: items(c.NotFrozen)}
}

func (a *API) listVersions(c *fiber.Ctx, actor auth.Actor) error {
	all, err := a.service.Versions.List(actor, id(c, "container"))
	return a.renderVersions(c, all, err)
}

func (a *API) listProjectVersions(c *fiber.Ctx, actor auth.Actor) error {
	all, err := a.service.Versions.ListIn(actor, id(c, "project"))
	return a.renderVersions(c, all, err)
}

func (a *API) renderVersions(c *fiber.Ctx, all []versions.View, err error) error {
	if err != nil {
		return err
	}
	return list(c, all, func(v versions.View) (client.PublishedVersion, error) { return asVersion(a.site(c), &v), nil })
}

func (a *API) showVersion(c *fiber.Ctx, actor auth.Actor) (out client.PublishedVersion, err error) {
	v, err := a.service.Versions.Get(actor, id(c, "version"))
	if err != nil {
		return out, err
	}
	return asVersion(a.site(c), &v), nil
}

func (a *API) planVersion(c *fiber.Ctx, actor auth.Actor) (out client.VersionPlan, err error) {
	in := versions.Input{Name: c.Query("name")}
	if in.Revision, err = queriedRevision(c, "revision"); err != nil {
		return out, err
	}
	p, err := a.service.Versions.Plan(actor, id(c, "container"), in)
	return client.VersionPlan{Revision: p.Revision, VersionContents: asContents(p.Contents)}, err
}

func (in *input) publish() (p client.PublishInput) {
	// Other routes ignore unknown fields. Here, a misspelled one would publish the wrong revision for good.
	for field := range in.raw {
		if !slices.Contains([]string{"name", "revision", "progress"}, field) {
			in.fault("non_field_errors", "The only valid fields are name, revision and progress.")
			break
		}
	}
	p.Name, p.Revision = in.text("name"), in.revision("revision")
	in.value("progress", &p.Progress, "Must be a valid boolean.")
	return p
}

func (a *API) publish(c *fiber.Ctx, actor auth.Actor) error {
	given, err := read(c, (*input).publish, "name")
	if err != nil {
		return err
	}
	app, in := id(c, "container"), versions.Input{Name: given.Name, Revision: given.Revision}
	if given.Progress {
		return a.publishWithProgress(c, actor, app, in)
	}
	v, err := a.service.Versions.Publish(a.closing, actor, app, in, nil)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, asVersion(a.site(c), &v))
}

func (a *API) withdraw(c *fiber.Ctx, actor auth.Actor) (out client.PublishedVersion, err error) {
	in, err := optionalBody[client.WithdrawInput](c)
	if err != nil {
		return out, err
	}
	v, err := a.service.Versions.Withdraw(c.UserContext(), actor, id(c, "version"), in.Reason)
	if err != nil {
		return out, err
	}
	return asVersion(a.site(c), &v), nil
}
