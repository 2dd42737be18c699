package webui

import (
	"io"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/operations"
	"kiosc/manager/service/volumes"
)

const volumeParams = "/:project/:volume"

func (ui *UI) registerVolumes(app *fiber.App) {
	ui.registerVolumeLists(app)
	ui.registerVolumeActions(app)
	ui.registerVolumeFiles(app)
	app.Get("/volumes/detail"+volumeParams, ui.page(ui.volume))
	ui.registerFollowed(app, "/volumes/detail"+volumeParams, ui.volumeContent)
}

// volumeContent is all that follows the state on a volume's page.
type volumeContent struct {
	volumeEntry
	// Offer holds the actions that are permitted and possible now.
	Offer volumes.Permissions
	// Outage explains a volume that is unavailable. Recover is the snapshot that is offered for it, if any.
	Outage   msg.Text
	Recover  *snapshotRow
	Warnings []msg.Text
	// CanRead covers snapshots and conflicts, which can be read without the volume. CanDiscard is for conflicts.
	CanRead, CanDiscard bool
	// Member means that the visitor may open the project's pages.
	Private, InUse, Member bool
	About                  []detailRow
	Containers             []option
	// Review says why it is unclear which copy is the newest. Copies then include the current one.
	Review msg.Text
	Copies []copyRow
	// Kept are the hosts with files that wait for a final snapshot, and KeptProblem is its last failure.
	Kept        []client.VolumeConflict
	KeptProblem msg.Text
	Snapshots   []snapshotRow
	// Targets are the hosts to which an administrator can move the volume.
	Targets  []option
	Deletion msg.Text
	// Operations are the active ones, and the one that the visitor has just requested.
	Operations []operationPart
}

type snapshotRow struct {
	ID, Short  string
	Time       when
	Size       msg.Text
	Files      int64
	Reason     msg.Text
	Consistent bool
	Damaged    bool
	Incomplete bool
	Omission   string
	// KeptUntil is set for the snapshot before a sudden loss.
	KeptUntil     msg.Text
	OfDeleted     bool
	RecoveryPoint bool
	// Condition says what a restore can be expected to contain, and Question confirms one.
	Condition, Question msg.Text
}

func (c volumeContent) pieces() (from localized, rows, parts []piece) {
	for _, name := range []string{"status", "transfer", "actions", "about", "kept", "conflicts", "snapshots", "move"} {
		parts = append(parts, piece{name, "volume-" + name, c})
	}
	return volumeTemplate, nil, append(parts, piece{"operations", "operations", c.Operations})
}

func (c volumeContent) moves() bool { return anyActive(c.Operations) }

type volumePage struct {
	frame
	Volume volumeContent
	Follow followed
	Trail  []crumb
	Here   string
}

var volumeTemplate = parse("volume.html", "volume_parts.html")

// Render writes the page.
func (p volumePage) Render(w io.Writer) error { return volumeTemplate.Execute(w, p) }

func volumeRef(v *request) (state.VolumeRef, error) {
	project, err := id(v.Ctx, "project")
	return state.VolumeRef{Project: project, Name: strings.Clone(v.Params("volume"))}, err
}

func (ui *UI) volume(v *request) (err error) {
	var p volumePage
	if p.Volume, p.Follow, err = shown[volumeContent](v, ui.volumeContent); err != nil {
		return err
	}
	p.frame, p.Trail = ui.frameAbout(v, p.Volume.Name), ui.volumeTrail(v)
	p.Here = "/volumes/detail/" + p.Volume.Path
	return render(v.Ctx, fiber.StatusOK, p)
}

// volumeTrail leads to the project's volumes, or to another list if the visitor has no access to the project.
func (ui *UI) volumeTrail(v *request) []crumb {
	about, err := ui.viewed(v)
	switch {
	case err == nil && about.Rights[auth.ViewVolumes]:
		return append(trailOf(about), crumb{msg.Verbatim(about.Title), "/project/" + about.ID},
			crumb{"Volumes", projectVolumesPath + about.ID})
	case v.Actor.Administers():
		return []crumb{{"Volumes", adminVolumesPath}}
	}
	return []crumb{{"My volumes", myVolumesPath}}
}

func (ui *UI) volumeContent(v *request) (lister, error) {
	ref, err := volumeRef(v)
	requested := strings.Clone(v.Query("operation"))
	return func(a auth.Actor) (liveContent, error) {
		view, err := ui.svc.Volumes.Get(a, ref)
		if err != nil {
			return nil, err
		}
		c := ui.describeVolume(&view)
		active, err := ui.activeOperations(a, operations.Filter{Project: view.Project, Volume: view.Name})
		if err != nil {
			return nil, err
		}
		finished, err := ui.requestedOperation(a, requested, view.Name, active)
		c.Operations = append(active, finished...)
		return c, err
	}, err
}

func (ui *UI) describeVolume(v *volumes.Volume) volumeContent {
	c := volumeContent{
		volumeEntry: ui.volumeEntry(v),
		Offer:       offered(v),
		Outage:      outageText(v),
		CanRead:     v.Can.Export,
		CanDiscard:  v.Can.Delete,
		Private:     v.Personal(),
		InUse:       v.Status == client.VolumeInUse,
		Member:      v.Member,
		Review:      v.Review,
		Copies:      ui.copyRows(v),
		Kept:        v.Kept,
		KeptProblem: v.KeptProblem,
	}
	c.Deletion = msg.New("Delete the volume %s? It has no snapshot, so its files cannot be recovered.", c.Name)
	if v.FinalSnapshot {
		c.Deletion = msg.New("Delete the volume %s? Its files are kept until they have a final snapshot, from which "+
			"it can be recovered for a limited time.", c.Name)
	} else if v.RecoveryPoint != nil {
		c.Deletion = msg.New("Delete the volume %s? It gets no final snapshot.", c.Name)
	}
	for _, warning := range []msg.Text{v.RecoveryWarning, v.SnapshotProblem, v.CannotMove} {
		if warning != "" {
			c.Warnings = append(c.Warnings, warning)
		}
	}
	owner := msg.Text("The project")
	if v.Personal() {
		owner = msg.Verbatim(v.Owner.Name)
	}
	c.About = []detailRow{
		{Label: "Owner", Value: owner},
		{Label: "Project", Value: c.Project},
		{Label: "Size", Value: c.Size},
		{Label: "Docker host", Value: msg.Verbatim(c.Host)},
		{Label: "Recovery point", Time: c.Snapshot},
		{Label: "Full name", Value: msg.Verbatim(v.Name)},
	}
	for _, container := range v.Containers {
		c.Containers = append(c.Containers, option{"/containers/detail/" + container.ID,
			msg.Verbatim(container.Spec.Title)})
	}
	offer := c.Outage != "" && v.RecoveryPoint != nil && !(v.FinalPending() && v.Kept[0].Reachable)
	for _, s := range v.Snapshots {
		row := ui.snapshotRow(v, &s)
		if c.Snapshots = append(c.Snapshots, row); offer && s.ID == v.RecoveryPoint.ID {
			c.Recover = &row
		}
	}
	for _, n := range v.Targets {
		c.Targets = append(c.Targets, option{n.ID, msg.Verbatim(n.Name)})
	}
	return c
}

// offered limits the permissions to what the volume's state allows.
func offered(v *volumes.Volume) volumes.Permissions {
	readable := v.Status == client.VolumeAvailable || v.Status == client.VolumeInUse
	idle := !v.Transfer.Pending() || v.Transfer.Yields
	return volumes.Permissions{
		Export:   v.Can.Export && readable,
		Import:   v.Can.Import && idle && v.ProjectTitle != "",
		Snapshot: v.Can.Snapshot && readable && !v.SnapshotsOff && v.Review == "",
		Restore:  v.Can.Restore && idle && v.ProjectTitle != "",
		Move:     v.Can.Move && readable && idle && len(v.Targets) > 0 && !v.Undecided,
		Delete:   v.Can.Delete && idle && v.Recorded(),
	}
}

func (ui *UI) snapshotRow(v *volumes.Volume, s *volumes.Snapshot) snapshotRow {
	taken := msg.Moment(s.Time)
	row := snapshotRow{
		ID:         s.ID,
		Short:      s.ID[:state.ShortSnapshotID],
		Time:       ui.moment(s.Time),
		Size:       msg.Bytes(s.Bytes),
		Files:      s.Files,
		Reason:     snapshotReason(s.Reason),
		Consistent: s.Consistent,
		Damaged:    s.Damaged(),
		Incomplete: s.Incomplete(),
		Omission:   s.Omission,
		OfDeleted:  s.OfDeleted && v.Status != client.VolumeDeleted,

		RecoveryPoint: v.RecoveryPoint != nil && v.RecoveryPoint.ID == s.ID,
	}
	switch {
	case v.Status == client.VolumeHostDown:
		row.Question = msg.New("Restore the snapshot of %s on another Docker host? Later changes stay on %s. If that "+
			"host returns, you can download them as a conflict.", taken, v.Host.Name)
	case v.HasData():
		row.Question = msg.New("Replace all files in %s with the snapshot of %s? Apps that use the volume are "+
			"restarted. Kiosc first takes a snapshot of the current files.", v.Pattern(), taken)
	}
	if row.Condition = snapshotCondition(s); row.Question != "" {
		row.Question = msg.Join(" ", row.Question, row.Condition)
	}
	if until := s.KeptUntil(); !until.IsZero() {
		row.KeptUntil = msg.New("Most files were lost afterwards. Kept until %s.", msg.Moment(until))
	}
	return row
}

// snapshotCondition says what a restore of the snapshot can be expected to contain.
func snapshotCondition(s *volumes.Snapshot) msg.Text {
	if s.Damaged() {
		return "The snapshot is damaged, so some of its files cannot be read."
	}
	text := msg.Text("The snapshot is consistent.")
	if !s.Consistent {
		text = "The snapshot is not consistent: files may have changed while it was taken, so a database in it may " +
			"be corrupt."
	}
	if s.Incomplete() {
		return msg.Join(" ", text, "It lacks files that could not be read.")
	}
	return text
}

func snapshotReason(reason state.SnapshotReason) msg.Text {
	switch reason {
	case state.SnapshotScheduled:
		return "Scheduled"
	case state.SnapshotStopped:
		return "App stopped"
	case state.SnapshotFinal:
		return "Before deletion"
	case state.SnapshotRestored:
		return "After a restore or import"
	case state.SnapshotRepair:
		return "After damage in the content store"
	case state.SnapshotSafety:
		return "Safety copy of replaced files"
	}
	return "On demand"
}

// outageText says why a volume is unavailable, and how old its recovery point is. It is empty for an available one.
func outageText(v *volumes.Volume) msg.Text {
	switch v.Status {
	case client.VolumeHostDown:
		return msg.Join(" ", msg.New("The volume %s is on the Docker host %s, which is down.", v.Pattern(),
			v.Host.Name), snapshotAgeText(v))
	case client.VolumeLost:
		return msg.Join(" ", msg.New("The volume %s is no longer on any Docker host.", v.Pattern()), snapshotAgeText(v))
	case client.VolumeDeleted:
		if v.FinalPending() {
			return msg.New("The volume %s has been deleted, but has no final snapshot yet.", v.Pattern())
		}
		return msg.Join(" ", msg.New("The volume %s has been deleted.", v.Pattern()), snapshotAgeText(v))
	}
	return ""
}

func snapshotAgeText(v *volumes.Volume) msg.Text {
	if v.RecoveryPoint == nil {
		return "It has no recovery point."
	}
	age := time.Since(v.RecoveryPoint.Time).Truncate(time.Minute)
	if age <= 0 {
		return msg.Join(" ", "Its recovery point is less than a minute old.", snapshotCondition(v.RecoveryPoint))
	}
	return msg.Join(" ", msg.New("Its recovery point is %s old.", msg.Duration(age)),
		snapshotCondition(v.RecoveryPoint))
}

// appVolumes links to the volumes of an app. For a container, personal volumes are the actor's. outages explain those
// that are unavailable.
func (ui *UI) appVolumes(a auth.Actor, view apps.ContainerView) (links, outages []option, err error) {
	if len(view.Container.Spec.Volumes) == 0 {
		return nil, nil, nil
	}
	visitor := view.Instance.Visitor
	if visitor == "" {
		visitor = a.User.ID
	}
	mounted, err := ui.svc.Volumes.MountedBy(a, view.Project, view.Container.Spec.Volumes, visitor)
	for i := range mounted {
		v := &mounted[i]
		links = append(links, option{volumeURL(v.VolumeRef), msg.Verbatim(v.Pattern())})
		text := outageText(v)
		if text == "" && view.Unreachable { // the host is not marked as down until its grace period ends
			text = msg.Join(" ", msg.New("The Docker host of the volume %s does not respond.", v.Pattern()),
				snapshotAgeText(v))
		}
		if text == "" && v.Undecided {
			text = msg.New("The volume %s needs a decision about which copy to use.", v.Pattern())
		}
		if text != "" {
			outages = append(outages, option{volumeURL(v.VolumeRef), text})
		}
	}
	return links, outages, err
}
