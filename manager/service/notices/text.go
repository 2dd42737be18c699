package notices

import (
	"fmt"
	"strings"
	"time"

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
}

// viewOf puts a notice into words.
func viewOf(tx *state.Tx, n *state.Notice, address string) (View, error) {
	v := View{ID: n.ID, Kind: n.Kind, At: n.At, Project: n.Project, Container: n.Container}
	project, _, err := tx.Project(n.Project)
	if err != nil {
		return v, err
	}
	v.Title, v.Text = words(n, project.Title)
	v.Path, err = pageOf(tx, n)
	v.URL = address + v.Path
	return v, err
}

// words are the title and the text of a notice.
func words(n *state.Notice, project string) (title, text string) {
	switch n.Kind {
	case state.NoticeAppFailed:
		failed := n.About + " in " + project + " has failed and is not started again."
		switch n.Retries {
		case 0:
		case 1:
			failed = n.About + " in " + project + " has failed. Kiosc started it again once, without success."
		default:
			failed = fmt.Sprintf("%s in %s has failed. Kiosc started it again %d times, without success.", n.About,
				project, n.Retries)
		}
		return n.About + " is down", join(failed, n.Reason, "Start it once the cause is fixed. Its log may say more.")
	case state.NoticeAppStopped:
		return n.About + " was stopped", join(n.About+" in "+project+" no longer runs.", n.Reason,
			"Start it when it is needed again.")
	case state.NoticeHostDrained:
		more := ""
		if n.MoreApps > 0 {
			more = fmt.Sprintf("So do %d more.", n.MoreApps)
		}
		return "Apps of " + project + " move to another Docker host", join("The Docker host "+n.About+
			" is taken out of use. These apps move to another one: "+strings.Join(n.Apps, ", ")+".", more,
			"Each is away for a moment, once nobody uses it, or on "+n.Until.UTC().Format("2006-01-02 15:04")+
				" UTC at the latest.")
	case state.NoticeVolumeLost:
		return "A volume of " + n.About + " was lost", join(n.Reason,
			"The app will start with an empty volume. If you need the data, contact an administrator before you "+
				"start the app.")
	case state.NoticeVolumeReplaced:
		return "A volume of " + n.About + " was replaced", join(n.Reason,
			"If you need the earlier data, contact an administrator.")
	case state.NoticeVolumeCopy:
		return "A volume of " + n.About + " has a second copy", join(n.Reason,
			"The app does not use this copy. If files are missing, ask an administrator to recover them from it.")
	case state.NoticeVolumeFound:
		return "A volume of " + n.About + " was found", join(n.Reason, "Check that your files are up to date.")
	case state.NoticeConcern, state.NoticeAnnouncement:
		return headOf(n.Reason), n.Reason
	case state.NoticeConcernOver:
		return headOf("Resolved: " + n.Reason), "Resolved: " + n.Reason
	}
	return "Test notice", "An administrator sent this notice to test that notices arrive. There is nothing to do."
}

// In puts the notice into a language, without what an administrator has written.
func (v View) In(l locale.Language) View {
	switch v.Kind {
	case state.NoticeAnnouncement:
	case state.NoticeConcern, state.NoticeConcernOver:
		v.Text = l.Text(v.Text)
		v.Title = headOf(v.Text)
	default:
		v.Title, v.Text = l.Text(v.Title), l.Text(v.Text)
	}
	return v
}

// join puts sentences behind each other, without those that are empty.
func join(sentences ...string) string {
	var all []string
	for _, s := range sentences {
		if s = strings.TrimSpace(s); s == "" {
			continue
		}
		if !strings.Contains(".!?", s[len(s)-1:]) {
			s += "."
		}
		all = append(all, s)
	}
	return strings.Join(all, " ")
}

// headOf is the first sentence of a text, without its full stop.
func headOf(text string) string {
	head, _, _ := strings.Cut(text, ". ")
	return strings.TrimSuffix(head, ".")
}

// pageOf is the page about what a notice tells of.
func pageOf(tx *state.Tx, n *state.Notice) (string, error) {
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
