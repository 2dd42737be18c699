package notices

import (
	"cmp"
	"strings"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/locale"
)

// View is a notice for people and programs.
type View struct {
	ID   string           `json:"sodar_uuid"`
	Kind state.NoticeKind `json:"kind"`
	At   time.Time        `json:"date"`
	// Title says in a few words what has happened; Text are sentences that also say what to do.
	Title string `json:"title"`
	Text  string `json:"text"`
	// URL is the page about it: a path where the site's address isn't known.
	URL string `json:"url"`
	// Project and Container are ids; empty for none.
	Project   string `json:"project"`
	Container string `json:"container"`

	// Path is that of URL.
	Path string `json:"-"`

	// title and text are Title and Text before translation. Without a title, the first sentence is used.
	title, text msg.Text
}

// viewOf puts a notice into words.
func viewOf(tx *state.Tx, n *state.Notice, address string) (View, error) {
	v := View{ID: n.ID, Kind: n.Kind, At: n.At, Project: n.Project, Container: n.Container}
	project, _, err := tx.Project(n.Project)
	if err != nil {
		return v, err
	}
	v.title, v.text = words(n, project.Title)
	v.Path, err = pageOf(tx, n)
	if accessRights[n.Kind] != "" {
		v.title, v.text, v.Path = accessWords(n, &project)
	}
	v.URL = address + v.Path
	return v.In(locale.English), err
}

// words are the title and the text of a notice.
func words(n *state.Notice, project string) (title, text msg.Text) {
	switch n.Kind {
	case state.NoticeAppFailed:
		if n.Instance != "" {
			return msg.New("An instance of %s has failed", n.About), join(
				msg.New("%s in %s: the instance %s has failed.", n.About, project,
					state.InstanceName(n.Instance, n.Visitor)),
				state.Summarize(msg.Stored(n.Reason, n.ReasonMsg)),
				"Open the app to start it again. See the log for details.")
		}
		failed := msg.New("%s in %s has failed and will not be restarted automatically.", n.About, project)
		switch n.Retries {
		case 0:
		case 1:
			failed = msg.New("%s in %s has failed. Kiosc retried once without success.", n.About, project)
		default:
			failed = msg.New("%s in %s has failed. Kiosc retried %d times without success.", n.About, project,
				n.Retries)
		}
		return msg.New("%s is down", n.About),
			join(failed, state.Summarize(msg.Stored(n.Reason, n.ReasonMsg)),
				"Check the log, fix the cause, and start the app again.")
	case state.NoticeAppCrashed:
		return crashWords(n, project)
	case state.NoticeAppRecovered:
		return msg.New("%s has recovered", n.About),
			msg.New("%s in %s is running again and has stayed up. No action is required.", n.About, project)
	case state.NoticeAppStopped:
		return msg.New("%s was stopped", n.About),
			join(msg.New("%s in %s is no longer running.", n.About, project), msg.Stored(n.Reason, n.ReasonMsg),
				"You can start it again at any time.")
	case state.NoticeVersionDown:
		return msg.New("The published version %s does not respond", n.About),
			join(msg.New("The published version %s in %s failed its scheduled check.", n.About, project),
				state.Summarize(msg.Stored(n.Reason, n.ReasonMsg)),
				"Check its log. If you cannot fix the cause, publish a new version and withdraw this one.")
	case state.NoticeVersionRecovered:
		return msg.New("The published version %s responds again", n.About),
			msg.New("The published version %s in %s passed its scheduled check. No action is required.", n.About,
				project)
	case state.NoticeHostDrained:
		var more msg.Text
		if n.MoreApps > 0 {
			more = msg.New("Other affected apps: %d.", n.MoreApps)
		}
		return msg.New("Apps in %s are moving to another Docker host", project), join(msg.New("The Docker host %s is "+
			"being drained. These apps will move to another host with their volumes, if one has capacity: %s.", n.About,
			strings.Join(n.Apps, ", ")), more,
			msg.New("Each app restarts when it is idle, or on %s UTC at the latest, and is briefly unavailable.",
				msg.Time(n.Until.UTC(), "2006-01-02 15:04")))
	case state.NoticeVolumeLost:
		return msg.New("A volume of %s was lost", n.About), join(msg.Stored(n.Reason, n.ReasonMsg),
			"The next start restores its recovery point. If it has no snapshots, the app gets an empty volume; if "+
				"you need the data, contact an administrator first.")
	case state.NoticeVolumeReplaced:
		return msg.New("A volume of %s was replaced", n.About), join(msg.Stored(n.Reason, n.ReasonMsg),
			"If you need the earlier data, restore a snapshot on the volume's page, or contact an administrator.")
	case state.NoticeVolumeCopy:
		return msg.New("A volume of %s has a conflict", n.About), join(msg.Stored(n.Reason, n.ReasonMsg),
			"The app does not use this copy. You can download, use or discard it on the volume's page.")
	case state.NoticeVolumeUndecided:
		return msg.New("A volume of %s needs your decision", n.About), join(msg.Stored(n.Reason, n.ReasonMsg),
			"Its apps do not start until you choose a copy or restore a snapshot on the volume's page.")
	case state.NoticeVolumeFound:
		return msg.New("A volume of %s was found", n.About),
			join(msg.Stored(n.Reason, n.ReasonMsg), "Check that your files are up to date.")
	case state.NoticeVolumeRestored:
		return msg.New("A volume of %s was restored", n.About), join(msg.Stored(n.Reason, n.ReasonMsg),
			"If the former host returns, you can download its copy from the volume's page.")
	case state.NoticeSnapshotsFailing:
		return msg.New("Snapshots of a volume of %s are failing", n.About), join(msg.Stored(n.Reason, n.ReasonMsg),
			"If the Docker host fails, recent changes will be lost. Contact an administrator if the problem persists.")
	case state.NoticeSnapshotsDamaged:
		return msg.New("Snapshots of a volume of %s are damaged", n.About), join(msg.Stored(n.Reason, n.ReasonMsg),
			"If a Docker host still has the files, Kiosc stores them again automatically. Otherwise, contact an "+
				"administrator.")
	case state.NoticeImagesDamaged:
		return msg.New("Stored images or code of %s are damaged", n.About), join(
			"Some of the project's images or deployed files are missing or corrupt in the content store.",
			"Kiosc automatically stores again what a Docker host still has. Until then, the affected images, apps and "+
				"published versions show as unprotected, with the remedy.")
	case state.NoticeSnapshotIncomplete:
		return msg.New("A snapshot of a volume of %s is incomplete", n.About), join(msg.Stored(n.Reason, n.ReasonMsg),
			"These files are not protected. The volume's page shows the paths and the causes.")
	case state.NoticeFilesLost:
		return msg.New("A volume of %s has lost most of its files", n.About), join(msg.Stored(n.Reason, n.ReasonMsg),
			"If that was not intended, restore the snapshot on the volume's page. Kiosc keeps it for 90 days.")
	case state.NoticeVolumeKept:
		return msg.New("A deleted volume of %s has no final snapshot yet", n.About),
			join(msg.Stored(n.Reason, n.ReasonMsg), "Kiosc retries automatically. You can also download or discard "+
				"the files on the volume's page, or ask an administrator to.")
	case state.NoticeVolumeUnsaved:
		return msg.New("A deleted volume of %s got no final snapshot", n.About),
			join(msg.Stored(n.Reason, n.ReasonMsg), "Only its earlier snapshots, if any, can be recovered.")
	case state.NoticeDiskWarning:
		return msg.New("%s is running out of disk space", n.About), msg.Stored(n.Reason, n.ReasonMsg)
	case state.NoticeDiskStop:
		return msg.New("%s was stopped because of its disk usage", n.About), msg.Stored(n.Reason, n.ReasonMsg)
	case state.NoticeAnnouncement:
		return "", msg.Verbatim(n.Reason)
	case state.NoticeConcern:
		return "", msg.Stored(n.Reason, n.ReasonMsg)
	case state.NoticeConcernOver:
		return "", msg.New("Resolved: %s", msg.Stored(n.Reason, n.ReasonMsg))
	}
	return "Test notification", "An administrator sent this notification to test delivery. No action is required."
}

// In puts the notice into a language, without what an administrator has written.
func (v View) In(l locale.Language) View {
	v.Text = l.Text(v.text)
	v.Title = cmp.Or(l.Text(v.title), headOf(v.Text))
	return v
}

// join puts sentences behind each other, without those that are empty.
func join(sentences ...msg.Text) msg.Text {
	var all []msg.Text
	for _, s := range sentences {
		english := strings.TrimSpace(s.String())
		if english != s.String() { // output of Docker
			s = msg.Verbatim(english)
		}
		if english != "" && !strings.Contains(".!?", english[len(english)-1:]) {
			s = msg.New("%s.", s)
		}
		all = append(all, s)
	}
	return msg.Join(" ", all...)
}

// headOf is the first sentence of a text, without its full stop.
func headOf(text string) string {
	head, _, _ := strings.Cut(text, ". ")
	return strings.TrimSuffix(head, ".")
}

// pageOf is the page about what a notice tells of.
func pageOf(tx *state.Tx, n *state.Notice) (string, error) {
	if n.Volume.Name != "" {
		if v, err := tx.Volume(n.Volume); err != nil || v.Host != "" || n.Kind == state.NoticeVolumeKept {
			return "/volumes/detail/" + v.Project + "/" + v.Name, err
		}
	}
	_, there, err := tx.Container(n.Container)
	switch {
	case there:
		return "/containers/detail/" + n.Container, err
	case n.Project != "":
		return "/containers/" + n.Project, err
	case n.Kind == state.NoticeConcern || n.Kind == state.NoticeConcernOver:
		return "/kioscadmin/overview", err
	}
	return Page, err
}

// Page is the page with somebody's notices.
const Page = "/notices/"
