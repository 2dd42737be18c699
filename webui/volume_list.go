package webui

import (
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/volumes"
)

const (
	myVolumesPath      = "/volumes/"
	projectVolumesPath = "/volumes/project/"
	adminVolumesPath   = "/kioscadmin/overview/volumes"
)

func (ui *UI) registerVolumeLists(app *fiber.App) {
	app.Get(myVolumesPath, ui.page(ui.myVolumes))
	ui.registerFollowed(app, myVolumesPath, ui.listMyVolumes)
	app.Get(projectVolumesPath+":project", ui.page(ui.projectVolumes))
	ui.registerFollowed(app, projectVolumesPath+":project", ui.listProjectVolumes)
	app.Get(adminVolumesPath, ui.page(ui.adminVolumes))
	ui.registerFollowed(app, adminVolumesPath, ui.listAllVolumes)
}

// volumeEntry is a volume in a list, and the head of its page.
type volumeEntry struct {
	// Path is that of the volume below the name of a page or an action.
	Key, Path, Name, Owner, Host string
	// Project is empty on the project's own page.
	Project, Size  msg.Text
	Full           bool
	Snapshot       when
	Until          when
	Status         msg.Text
	Color          string
	Conflict       bool
	Undecided      bool
	SnapshotFailed bool
	FilesKept      bool
	Unprotected    bool
	Transfer       *transferPart
}

// transferPart is a transfer with its progress.
type transferPart struct {
	volumes.Transfer
	Bar   progressBar
	Since when
}

// volumeTable is a page of a list of volumes.
type volumeTable struct {
	Rows  []volumeEntry
	Pager pager
}

func (t volumeTable) pieces() (from localized, rows, parts []piece) {
	for _, row := range t.Rows {
		rows = append(rows, piece{row.Key, "volumerow", row})
	}
	return volumesTemplate, rows, []piece{{"pages", "pages", t.Pager}}
}

// volumesPage lists a project's volumes, or the visitor's if it has no Head.
type volumesPage struct {
	frame
	volumeTable
	Follow followed
	Head   *projectHead
}

type adminVolumesPage struct {
	adminFrame
	volumeTable
	Follow followed
}

var (
	volumesTemplate      = parse("volumes.html", "volume_parts.html")
	adminVolumesTemplate = parse("admin_volumes.html", "admin.html", "volume_parts.html")
)

// Render writes the page.
func (p volumesPage) Render(w io.Writer) error { return volumesTemplate.Execute(w, p) }

// Render writes the page.
func (p adminVolumesPage) Render(w io.Writer) error { return adminVolumesTemplate.Execute(w, p) }

func (ui *UI) myVolumes(v *request) error {
	table, follow, err := shown[volumeTable](v, ui.listMyVolumes)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, volumesPage{ui.frame(v, "My volumes"), table, follow, nil})
}

func (ui *UI) adminVolumes(v *request) error {
	table, follow, err := shown[volumeTable](v, ui.listAllVolumes)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, adminVolumesPage{ui.adminFrame(v, "volumes"), table, follow})
}

func (ui *UI) projectVolumes(v *request) error {
	about, err := ui.viewed(v)
	if err != nil {
		return err
	}
	if about.Type == state.TypeCategory {
		return v.Redirect("/project/" + about.ID)
	}
	table, follow, err := shown[volumeTable](v, ui.listProjectVolumes)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, volumesPage{ui.frame(v, msg.New("Volumes of %s", about.Title)), table, follow,
		new(headOf(about))})
}

func (ui *UI) listMyVolumes(v *request) (lister, error) {
	return ui.volumeLister(v, myVolumesPath, volumes.Filter{Mine: true}), nil
}

func (ui *UI) listAllVolumes(v *request) (lister, error) {
	return ui.volumeLister(v, adminVolumesPath, volumes.Filter{}), v.Actor.CheckAdmin()
}

func (ui *UI) listProjectVolumes(v *request) (lister, error) {
	project, err := id(v.Ctx, "project")
	return ui.volumeLister(v, projectVolumesPath+project, volumes.Filter{Project: project}), err
}

func (ui *UI) volumeLister(v *request, path string, f volumes.Filter) lister {
	q := queryOf(v)
	f.Deleted = true
	return func(a auth.Actor) (liveContent, error) {
		var t volumeTable
		f := f
		f.Pick = func(all []volumes.Entry) []volumes.Entry {
			all, t.Pager = pageOf(q, path, all, func(e volumes.Entry) []string {
				return []string{e.Pattern, e.ProjectTitle, e.FormerProjectTitle, e.Owner, e.Host}
			})
			return all
		}
		all, err := ui.svc.Volumes.List(a, f)
		for i := range all {
			row := ui.volumeEntry(&all[i])
			if f.Project != "" {
				row.Project = ""
			}
			t.Rows = append(t.Rows, row)
		}
		return t, err
	}
}

func volumePath(r state.VolumeRef) string { return r.Project + "/" + r.Name }

func volumeURL(r state.VolumeRef) string { return "/volumes/detail/" + volumePath(r) }

func (ui *UI) volumeEntry(v *volumes.Volume) volumeEntry {
	row := volumeEntry{
		Key:            volumePath(v.VolumeRef),
		Path:           volumePath(v.VolumeRef),
		Name:           v.Pattern(),
		Owner:          v.Owner.Name,
		Host:           v.Host.Name,
		Project:        msg.Verbatim(v.ProjectTitle),
		Size:           "not measured yet",
		Until:          ui.date(v.RecoverableUntil),
		Conflict:       len(v.Conflicts) > 0,
		Undecided:      v.Undecided,
		SnapshotFailed: v.SnapshotProblem != "" && !v.SnapshotsOff || v.FinalPending() && v.KeptProblem != "",
		FilesKept:      len(v.Kept) > 0,
		Unprotected:    v.Unprotected,
		Transfer:       ui.transferPart(v.Transfer),
	}
	row.Status, row.Color = volumeStatus(v.Status)
	if v.FormerProjectTitle != "" {
		row.Project = msg.New("%s (deleted)", v.FormerProjectTitle)
	} else if v.ProjectTitle == "" {
		row.Project = "Deleted project"
	}
	switch {
	case v.Size != nil && v.Limit > 0:
		row.Size, row.Full = msg.New("%s of %s", msg.Bytes(*v.Size), msg.Bytes(v.Limit)), *v.Size >= v.Limit-v.Limit/5
	case v.Size != nil:
		row.Size = msg.Bytes(*v.Size)
	case !v.HasData():
		row.Size = msg.Verbatim("–")
	case v.Limit > 0:
		row.Size = msg.New("%s of %s", "?", msg.Bytes(v.Limit))
	}
	if v.RecoveryPoint != nil {
		row.Snapshot = ui.date(v.RecoveryPoint.Time)
	}
	if v.Status == client.VolumeDeleted { // several deleted volumes can have the name of an existing one
		row.Key += "/" + v.Repository
	}
	return row
}

func volumeStatus(status client.VolumeStatus) (label msg.Text, color string) {
	switch status {
	case client.VolumeInUse:
		return "in use", "success"
	case client.VolumeHostDown:
		return "host down", "danger"
	case client.VolumeLost:
		return "lost", "danger"
	case client.VolumeDeleted:
		return "deleted", "dark"
	case client.VolumeNotCreated:
		return "not created", "dark"
	}
	return "available", "secondary"
}

func (ui *UI) transferPart(t *volumes.Transfer) *transferPart {
	if t == nil {
		return nil
	}
	return &transferPart{*t, progressOf(t.Done, t.Total), ui.date(t.Started)}
}
