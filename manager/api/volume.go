package api

import (
	"context"
	"slices"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/volumes"
	"kiosc/manager/web/download"
	"kiosc/manager/web/incoming"
)

var volumeMedia = media{"application/vnd.bihealth.kiosc-server.volumes+json", []string{"1.0"}}

func (a *API) registerVolumes(app *fiber.App) {
	const volume = "/:project<guid>/:volume"
	api := app.Group("/volumes/api")
	post := func(path string, h handler, text about) {
		a.route(api, path, volumeMedia, methods{fiber.MethodPost: a.untilClosed(h)}).post(text)
	}
	a.route(api, "/list", volumeMedia, reading(a.listVolumes)).
		get(about{
			summary: "List the volumes that you can view",
			right:   auth.ListOwnVolumes,
			query: []query{
				{"project", "string", "Filter by project UUID."},
				{"host", "string", "Filter by Docker host (administrators only)."},
				{"mine", "boolean", "Return only your personal volumes."},
				{"deleted", "boolean", "Include deleted volumes that have snapshots or kept files."},
				pageQuery,
			},
			out: listOf[client.Volume](),
		})
	a.route(api, "/detail"+volume, volumeMedia, reading(answer(a.showVolume))).
		get(about{summary: "Show a volume with its snapshots", right: auth.ViewVolumes, out: client.Volume{}})
	post("/snapshot"+volume, a.snapshotVolume, about{
		summary: "Take a snapshot of a volume and wait for it",
		right:   auth.SnapshotVolume,
		in:      client.SnapshotInput{},
		out:     client.VolumeSnapshot{},
		status:  fiber.StatusCreated,
	})
	post("/restore"+volume, a.restoreVolume, about{
		summary: "Start restoring a volume from a snapshot, by default its recovery point",
		right:   auth.UpdateVolume,
		in:      client.RestoreVolumeInput{},
		out:     client.VolumeTransfer{},
		status:  fiber.StatusAccepted,
	})
	post("/move"+volume, a.moveVolume, about{
		summary: "Start moving a volume to another Docker host",
		right:   auth.Administer,
		in:      client.MoveVolumeInput{},
		out:     client.VolumeTransfer{},
		status:  fiber.StatusAccepted,
	})
	post("/import"+volume, a.importVolume, about{
		summary: "Upload a tar archive, and start replacing a volume's files with it; replace must precede the file",
		right:   auth.UpdateVolume,
		in:      client.ImportVolumeInput{},
		file:    true,
		out:     client.VolumeTransfer{},
		status:  fiber.StatusAccepted,
	})
	// POST requires the CSRF token of a session, so an app in Kiosc's origin cannot download its visitors' volumes.
	a.route(api, "/export"+volume, anyMedia, methods{fiber.MethodPost: a.exportVolume}).
		post(about{
			summary: "Download a volume, a snapshot or a conflict as a tar archive",
			right:   auth.ExportVolume,
			in:      client.ExportVolumeInput{},
			text:    volumes.ArchiveType,
		})
	transfer := reading(answer(a.showVolumeTransfer))
	transfer[fiber.MethodDelete] = a.cancelVolumeTransfer
	a.route(api, "/transfer"+volume, volumeMedia, transfer).
		get(about{
			summary: "Show the current or last move, restore or import of a volume",
			right:   auth.ViewVolumes,
			out:     client.VolumeTransfer{},
		}).
		del(about{summary: "Cancel a move, restore or import", right: auth.UpdateVolume, status: fiber.StatusNoContent})
	a.route(api, "/delete"+volume, volumeMedia, methods{fiber.MethodDelete: a.untilClosed(a.deleteVolume)}).
		del(about{summary: "Delete a volume that is not in use", right: auth.UpdateVolume, out: client.VolumeRemoval{}})
	a.route(api, "/conflict"+volume+"/:host", volumeMedia, methods{fiber.MethodDelete: a.discardVolumeConflict}).
		del(about{
			summary: "Discard a conflicting copy, or the kept files of a deleted volume",
			right:   auth.UpdateVolume,
			status:  fiber.StatusNoContent,
		})
	post("/use"+volume+"/:host", a.useVolumeCopy, about{
		summary: "Make the copy on a Docker host the current one, and keep the former one as a conflict",
		right:   auth.UpdateVolume,
		status:  fiber.StatusNoContent,
	})
	post("/erase/:user", a.eraseVolumes, about{
		summary: "Permanently erase a deactivated user's volumes and snapshots; without erase, only list them",
		right:   auth.Administer,
		in:      client.EraseVolumesInput{},
		out:     []client.Volume{},
	})
	a.registerVolumeFiles(api, volume)
	api.All("/*", notFound)
}

// untilClosed cancels a long request when the manager stops.
func (a *API) untilClosed(h handler) handler {
	return func(c *fiber.Ctx, actor auth.Actor) error {
		ctx, cancel := context.WithCancel(c.UserContext())
		defer cancel()
		defer context.AfterFunc(a.closing, cancel)()
		c.SetUserContext(ctx)
		return h(c, actor)
	}
}

func volumeRef(c *fiber.Ctx) state.VolumeRef {
	return state.VolumeRef{Project: id(c, "project"), Name: named(c, "volume")}
}

// optionalBody is strictBody for a request that may have none.
func optionalBody[T any](c *fiber.Ctx) (in T, err error) {
	if !isForm(c) && len(c.Request().Body()) == 0 {
		return in, nil
	}
	return strictBody[T](c)
}

func (a *API) listVolumes(c *fiber.Ctx, actor auth.Actor) error {
	p := pagingOf(c)
	all, err := a.service.Volumes.List(actor, volumes.Filter{
		Project: c.Query("project"),
		Host:    c.Query("host"),
		Mine:    c.QueryBool("mine"),
		Deleted: c.QueryBool("deleted"),
		Pick:    cut[volumes.Entry](p),
	})
	if err != nil {
		return err
	}
	return sendPart(p, all, func(v volumes.Volume) (client.Volume, error) { return asVolume(&v), nil })
}

func (a *API) showVolume(c *fiber.Ctx, actor auth.Actor) (client.Volume, error) {
	v, err := a.service.Volumes.Get(actor, volumeRef(c))
	return asVolume(&v), err
}

func (a *API) snapshotVolume(c *fiber.Ctx, actor auth.Actor) error {
	in, err := optionalBody[client.SnapshotInput](c)
	if err != nil {
		return err
	}
	taken, err := a.service.Volumes.Snapshot(c.UserContext(), actor, volumeRef(c), in.Pause)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, asSnapshot(&taken))
}

func (a *API) restoreVolume(c *fiber.Ctx, actor auth.Actor) error {
	in, err := optionalBody[client.RestoreVolumeInput](c)
	if err != nil {
		return err
	}
	t, err := a.service.Volumes.Restore(c.UserContext(), actor, volumeRef(c), in.Snapshot, in.Host)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusAccepted, asTransfer(t))
}

func (a *API) moveVolume(c *fiber.Ctx, actor auth.Actor) error {
	in, err := optionalBody[client.MoveVolumeInput](c)
	if err != nil {
		return err
	}
	t, err := a.service.Volumes.Move(c.UserContext(), actor, volumeRef(c), in.Host)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusAccepted, asTransfer(t))
}

func (a *API) exportVolume(c *fiber.Ctx, actor auth.Actor) error {
	in, err := optionalBody[client.ExportVolumeInput](c)
	if err != nil {
		return err
	}
	archive, err := a.service.Volumes.Export(a.closing, actor, volumeRef(c), volumes.Source(in))
	if err != nil {
		return err
	}
	return download.Send(c, archive.Name, volumes.ArchiveType, archive)
}

func (a *API) importVolume(c *fiber.Ctx, actor auth.Actor) error {
	var started *volumes.Transfer
	_, err := incoming.Form(c, func(fields map[string]string, f incoming.File) error {
		if started != nil {
			return nil // the import is already under way, so an error would be misleading
		}
		in, err := streamedInput(c, fields)
		if err != nil {
			return err
		}
		options := bind[client.ImportVolumeInput](in)
		if err := in.err(); err != nil {
			return err
		}
		started, err = a.service.Volumes.Import(c.UserContext(), actor, volumeRef(c), options.Replace, f)
		return err
	})
	if err != nil {
		c.Context().SetConnectionClose() // the rest of the body is unread
	}
	switch {
	case started != nil:
		return render(c, fiber.StatusAccepted, asTransfer(started))
	case err == nil || !incoming.IsForm(c):
		return fault.Field("file", "No file was submitted. Send a tar archive as multipart/form-data.")
	}
	return err
}

func (a *API) showVolumeTransfer(c *fiber.Ctx, actor auth.Actor) (*client.VolumeTransfer, error) {
	t, err := a.service.Volumes.Transfer(actor, volumeRef(c))
	return asTransfer(t), err
}

func (a *API) cancelVolumeTransfer(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Volumes.Cancel(c.UserContext(), actor, volumeRef(c)))
}

func (a *API) deleteVolume(c *fiber.Ctx, actor auth.Actor) error {
	removal, err := a.service.Volumes.Delete(c.UserContext(), actor, volumeRef(c))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, client.VolumeRemoval{
		Snapshot:         asSnapshot(removal.Snapshot),
		RecoverableUntil: timeOrNull(removal.RecoverableUntil),
		Kept:             removal.Kept,
		Problem:          removal.Problem.String(),
	})
}

func (a *API) discardVolumeConflict(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Volumes.Discard(c.UserContext(), actor, volumeRef(c), named(c, "host")))
}

func (a *API) useVolumeCopy(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Volumes.UseCopy(c.UserContext(), actor, volumeRef(c), named(c, "host")))
}

func (a *API) eraseVolumes(c *fiber.Ctx, actor auth.Actor) error {
	in, err := optionalBody[client.EraseVolumesInput](c)
	if err != nil {
		return err
	}
	erased, err := a.service.Volumes.Erase(c.UserContext(), actor, named(c, "user"), in.Erase)
	if err != nil {
		return err
	}
	out := make([]client.Volume, len(erased))
	for i := range erased {
		out[i] = asVolume(&erased[i])
	}
	return render(c, fiber.StatusOK, out)
}

func asVolume(v *volumes.Volume) client.Volume {
	out := client.Volume{
		Name:               v.Name,
		Project:            v.Project,
		ProjectTitle:       v.ProjectTitle,
		FormerProjectTitle: v.FormerProjectTitle,
		Personal:           v.Personal(),
		Owner:              v.Owner.Name,
		OwnerID:            v.Owner.ID,
		Status:             v.Status,
		Host:               v.Host.Name,
		Size:               v.Size,
		Limit:              v.Limit,
		Containers:         []string{},
		RecoveryPoint:      asSnapshot(v.RecoveryPoint),
		LatestSnapshot:     asSnapshot(v.RecoveryPoint),
		RecoveryWarning:    v.RecoveryWarning.String(),
		Unprotected:        v.Unprotected,
		AwaitsSnapshot:     v.AwaitsSnapshot,
		FinalSnapshot:      v.FinalSnapshot,
		Kept:               v.Kept,
		KeptProblem:        v.KeptProblem.String(),
		SnapshotProblem:    v.SnapshotProblem.String(),
		RecoverableUntil:   timeOrNull(v.RecoverableUntil),
		Conflicts:          append([]client.VolumeConflict{}, v.Conflicts...),
		ReviewWarning:      v.Review.String(),
		AwaitsDecision:     v.Undecided,
		Transfer:           asTransfer(v.Transfer),
		CannotMove:         v.CannotMove.String(),
		Stays:              v.Stays,
	}
	for _, c := range v.Containers {
		out.Containers = append(out.Containers, c.Spec.Title)
	}
	for i := range v.Snapshots {
		out.Snapshots = append(out.Snapshots, *asSnapshot(&v.Snapshots[i]))
	}
	return out
}

func asFates(fate state.VolumeFate) (list []client.VolumeFate) {
	add := func(what string, names []string) {
		for _, name := range names {
			list = append(list, client.VolumeFate{Name: name, Fate: what})
		}
	}
	add(client.FateFinalSnapshot, fate.Saved)
	add(client.FateDeleted, fate.Unsaved())
	add(client.FateKept, slices.Concat(fate.Kept, fate.Personal))
	return list
}

func asSnapshot(s *volumes.Snapshot) *client.VolumeSnapshot {
	if s == nil {
		return nil
	}
	return &client.VolumeSnapshot{
		ID:         s.ID,
		Time:       s.Time,
		Reason:     string(s.Reason),
		Files:      s.Files,
		Size:       s.Bytes,
		Consistent: s.Consistent,
		OfDeleted:  s.OfDeleted,
		Damaged:    s.Damaged(),
		Omitted:    s.Omitted,
		Omission:   s.Omission,
		KeptUntil:  timeOrNull(s.KeptUntil()),
	}
}

func asTransfer(t *volumes.Transfer) *client.VolumeTransfer {
	if t == nil {
		return nil
	}
	return &client.VolumeTransfer{
		ID:      t.ID,
		Kind:    string(t.Kind),
		Outcome: t.Outcome,
		Step:    t.Step.String(),
		From:    t.From,
		To:      t.To,
		Done:    t.Done,
		Total:   t.Total,
		Error:   t.Error.String(),
		Started: t.Started,
		Warning: t.Warning.String(),
	}
}

func timeOrNull(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}
