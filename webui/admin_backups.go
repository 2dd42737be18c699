package webui

import (
	"fmt"
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/manager/service/site"
)

func (ui *UI) registerBackups(app *fiber.App) {
	app.Get(site.BackupsPage, ui.page(ui.showBackups))
	app.Post("/kioscadmin/backups/create", ui.page(ui.backUpNow))
	app.Get("/kioscadmin/backups/create", ui.page(ui.buttonOn(site.BackupsPage)))
}

// maxBackupRows limits the backups that are listed.
const maxBackupRows = 100

type backupRow struct {
	Name       string
	At         when
	Size       msg.Text
	Unverified bool
}

// backupsPage never offers a download: a backup contains all secrets of the site.
type backupsPage struct {
	adminFrame
	site.BackupStatus
	Run                      taskRow
	Schedule                 msg.Text
	LastSuccess, LastRequest when
	Rows                     []backupRow
	More                     int
	// Example is the backup that the commands name.
	Example string
	// Manager is the one whose directory is listed. It is empty if all managers see the same list.
	Manager string
}

var backupsTemplate = parse("admin_backups.html", "admin.html")

// Render writes the page.
func (p backupsPage) Render(w io.Writer) error { return backupsTemplate.Execute(w, p) }

func (ui *UI) showBackups(v *request) error {
	status, err := ui.svc.Site.BackupStatus(v.UserContext(), v.Actor)
	if err != nil {
		return err
	}
	p := backupsPage{
		adminFrame:   ui.adminFrame(v, "backups"),
		BackupStatus: status,
		LastRequest:  ui.date(status.Requested),
		More:         max(0, len(status.Files)-maxBackupRows),
		Example:      "kiosc.backup",
	}
	for _, f := range status.Files[:len(status.Files)-p.More] {
		p.Rows = append(p.Rows, backupRow{f.Name, ui.moment(f.At), msg.Bytes(f.Size), f.Unverified})
		if p.LastSuccess == "" && !f.Unverified {
			p.LastSuccess, p.Example = ui.moment(f.At), strings.TrimSuffix(status.Location, "/")+"/"+f.Name
		}
	}
	if task := status.Task; task != nil {
		p.Run, p.Schedule = ui.taskRow(*task), scheduleText(task)
		if task.Last != nil && task.Last.Error == "" { // the leader may write to another directory
			p.LastSuccess = ui.moment(task.Last.At)
		}
	}
	if status.Task != nil && !status.InBucket {
		cluster, err := ui.svc.Site.ClusterStatus(v.Actor)
		if err != nil {
			return err
		}
		p.Manager = oneOfSeveralManagers(cluster)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// oneOfSeveralManagers returns the name of this manager, or "" if it is the only one.
func oneOfSeveralManagers(cluster site.ClusterStatus) (name string) {
	others := false
	for _, n := range cluster.Nodes {
		if n.ID == cluster.Answered {
			name = n.Name
		} else if n.Role == managerRole {
			others = true
		}
	}
	if !others {
		return ""
	}
	return name
}

// scheduleText puts common schedules into words, and leaves other cron expressions as they are.
func scheduleText(task *site.TaskStatus) msg.Text {
	if task.Next == nil {
		return "Off"
	}
	if every, err := notation.Duration(task.Schedule, 0); err == nil {
		return msg.New("Every %s", msg.Duration(every))
	}
	var minute, hour int
	if _, err := fmt.Sscanf(task.Schedule, "%d %d * * *", &minute, &hour); err == nil {
		return msg.New("Daily at %s (server time)", fmt.Sprintf("%02d:%02d", hour, minute))
	}
	return msg.Verbatim(task.Schedule)
}

func (ui *UI) backUpNow(v *request) error {
	out, err := ui.svc.Site.RunTask(v.UserContext(), v.Actor, site.BackupTask)
	message := flash{Text: "The backup is in progress. Reload this page to see the result."}
	switch code := fault.CodeOf(err); {
	case code == fault.NotFound:
		message = flash{Bad: true, Text: "No backup was created because the leader has no backup location. Set " +
			"KIOSC_BACKUPS_DIR on all managers and restart them."}
	case code == fault.Conflict || code == fault.Unavailable:
		message = flash{Bad: true, Text: msg.OfError(err)}
	case err != nil:
		return err
	case out.Last != nil && out.Last.Error != "":
		message = flash{Bad: true, Text: out.Last.Error}
	case out.Last != nil:
		message.Text = "The backup was created and verified."
	}
	ui.setFlash(v.Ctx, message)
	return v.Redirect(site.BackupsPage)
}
