package notices

import (
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/locale"
)

// viewFor is viewOf for one reader. The reason of a failure can quote the log and name hosts and users, so a watcher
// who may not read the log only learns that the app has failed.
func viewFor(tx *state.Tx, a auth.Actor, n *state.Notice, address string) (View, error) {
	v, err := viewOf(tx, n, address)
	if err != nil || !n.Watched || n.Kind == state.NoticeAppRecovered || a.Check(tx, n.Project, auth.ViewLogs) == nil {
		return v, err
	}
	project, _, err := tx.Project(n.Project)
	v.text = failureOf(n, project.Title)
	return v.In(locale.English), err
}

func failureOf(n *state.Notice, project string) msg.Text {
	if n.Instance != "" {
		return msg.New("An instance of %s in %s has failed.", n.About, project)
	}
	return msg.New("%s in %s has failed.", n.About, project)
}

func crashWords(n *state.Notice, project string) (title, text msg.Text) {
	title = msg.New("%s is down", n.About)
	if n.Instance != "" {
		title = msg.New("An instance of %s has failed", n.About)
	}
	return title, join(failureOf(n, project), state.Summarize(msg.Stored(n.Reason, n.ReasonMsg)),
		"Kiosc tries to start it again. The app's page shows its current status and its log.")
}
