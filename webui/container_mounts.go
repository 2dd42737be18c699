package webui

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/service/volumes"
)

// appVolumesPage is the Volumes tab.
type appVolumesPage struct {
	appFrame
	Mounts []mountRow
	Data   []spec.MountedData
	// Storage says which files are discarded.
	Storage msg.Text
	Outages []option
}

// mountRow is a volume in an app.
type mountRow struct {
	spec.VolumeMount
	// Volume is nil if it does not exist yet, or if the user may not see it.
	Volume *volumeEntry
}

var appVolumesTemplate = parse("detail_volumes.html", "detail_frame.html")

// Render writes the page.
func (p appVolumesPage) Render(w io.Writer) error { return appVolumesTemplate.Execute(w, p) }

func (ui *UI) mounts(v *request) error {
	view, err := ui.container(v)
	if err != nil {
		return err
	}
	p := appVolumesPage{Data: view.Spec().DataMounts, Storage: storageNotice(view)}
	if p.appFrame, err = ui.appFrame(v, view, appVolumesPath); err != nil {
		return err
	}
	if _, p.Outages, err = ui.appVolumes(v.Actor, view); err != nil {
		return err
	}
	user := cmp.Or(view.Instance.Visitor, v.Actor.User.ID)
	existing, err := ui.svc.Volumes.MountedBy(v.Actor, view.Project, view.Container.Spec.Volumes, user)
	if err != nil {
		return err
	}
	for _, mount := range view.Container.Spec.Volumes {
		row, name := mountRow{VolumeMount: mount}, strings.ReplaceAll(mount.Name, spec.UserPlaceholder, user)
		if i := slices.IndexFunc(existing, func(one volumes.Volume) bool { return one.Name == name }); i >= 0 {
			row.Volume = new(ui.volumeEntry(&existing[i]))
		}
		p.Mounts = append(p.Mounts, row)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}
