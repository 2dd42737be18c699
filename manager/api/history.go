package api

import (
	"slices"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
)

func (a *API) registerHistory(api fiber.Router) {
	a.registerDiff(api)
	a.route(api, "/history/:container<guid>", containerMedia, reading(a.showHistory)).
		get(about{
			summary: "List a container's revisions, newest first",
			right:   auth.ViewLogs,
			query:   []query{pageQuery},
			out:     listOf[client.ContainerVersion](),
		})
	a.route(api, "/rollback/:container<guid>", containerMedia, methods{fiber.MethodPost: a.rollback}).
		post(about{
			summary: "Roll back to the settings and image of a revision, by default the previous one",
			right:   auth.EditContainer,
			in:      client.RollbackInput{},
			out:     client.Container{},
		})
}

func (a *API) rollback(c *fiber.Ctx, actor auth.Actor) (err error) {
	var in apps.RollbackInput
	if isForm(c) || len(c.Request().Body()) > 0 {
		if in, err = read(c, (*input).rollback); err != nil {
			return err
		}
	}
	if _, err := a.service.Apps.Rollback(c.UserContext(), actor, id(c, "container"), in); err != nil {
		return err
	}
	return a.showContainer(c, actor)
}

func (in *input) rollback() (r apps.RollbackInput) {
	// Other routes ignore unknown fields. Here, a misspelled one would restore the wrong revision.
	for field := range in.raw {
		if !slices.Contains([]string{"revision", "current_revision", "secrets"}, field) {
			in.fault("non_field_errors", "The only valid fields are revision, current_revision and secrets.")
			break
		}
	}
	r.Revision, r.Current = in.revision("revision"), in.revision("current_revision")
	in.value("secrets", &r.Secrets, "Expected an object with string values.")
	return r
}

// revision returns 0 if the field is absent.
func (in *input) revision(field string) uint64 {
	const wrong = "Enter a revision number of 1 or higher."
	var number *int
	if !in.value(field, &number, wrong) || number == nil {
		return 0
	}
	if *number < 1 {
		in.fault(field, wrong)
	}
	return uint64(*number)
}

func revisionOrNull(number uint64) *uint64 {
	if number == 0 {
		return nil
	}
	return &number
}

func (a *API) showHistory(c *fiber.Ctx, actor auth.Actor) error {
	all, err := a.service.Apps.History(actor, id(c, "container"))
	if err != nil {
		return err
	}
	summaries, err := a.service.Deploy.Summaries(c.UserContext(), actor, id(c, "container"))
	if err != nil {
		return err
	}
	return list(c, all, func(v apps.Version) (client.ContainerVersion, error) {
		out := client.ContainerVersion{
			Version:     v.Number,
			Date:        timestamp(v.Time),
			User:        orNull(v.User),
			Via:         orNull(v.Via),
			Changed:     []string{},
			ImageID:     orNull(v.Resolved.ID),
			ImageDigest: orNull(v.Resolved.Digest),
			ImagePushed: v.PushedImage,
			Restores:    revisionOrNull(v.Restores),
			Failed:      v.Failed,
			Message:     orNull(v.Message),
			Spec:        specOf(&v.Spec),
		}
		if changes, ok := summaries[v.Number]; ok {
			out.Changes = new(changesOf(changes))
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
