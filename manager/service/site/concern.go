package site

import (
	"slices"
	"strings"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// Concern is something about managers, Docker hosts, periodic tasks or accounts that administrators should look at.
type Concern struct {
	// Key is the same for one cause, whatever figures are in the text.
	Key string
	// Text are sentences.
	Text msg.Text
	// Page is the admin page with more about it.
	Page string
	// Patience is how long it may last before anybody need be told.
	Patience time.Duration
}

const (
	// downPatience lets managers and hosts be restarted, patience what passes by itself.
	downPatience = time.Minute
	patience     = 10 * time.Minute

	// NodePage is the page of a node, without its ID.
	NodePage = "/kioscadmin/node/detail/"
	// BackupsPage shows the state of the backups.
	BackupsPage = "/kioscadmin/overview/backups"

	tasksPage = "/kioscadmin/overview/tasks"
	usersPage = "/kioscadmin/overview/users"
)

// Concerns finds what administrators should look at.
func Concerns(status ClusterStatus, tasks []TaskStatus) (list []Concern) {
	for _, n := range status.Nodes {
		down, says := msg.New("The Docker host %s is down.", n.Name), msg.New("Docker host %s: ", n.Name)
		if n.Role == string(state.ManagerNode) {
			down, says = msg.New("The manager %s is down.", n.Name), msg.New("Manager %s: ", n.Name)
		}
		if n.Health == string(state.Down) {
			list = append(list, Concern{n.ID + " down", down, NodePage + n.ID, downPatience})
			continue // what it has said before is out of date
		}
		for _, warning := range n.Warnings {
			text := msg.New("%s%s", says, warning)
			list = append(list, Concern{n.ID + " " + cause(warning.String()), text, NodePage + n.ID, patience})
		}
	}
	for _, task := range tasks {
		if task.Last == nil || task.Last.Error == "" {
			continue
		}
		text, page := msg.New("The task %s failed: %s", task.Name, task.Last.Error), tasksPage
		if task.Name == BackupTask {
			text, page = msg.New("Scheduled backups need attention. %s", task.Last.Error), BackupsPage
		}
		list = append(list, Concern{"task " + task.Name, text, page, patience})
	}
	return list
}

// AccountConcerns reports that LDAP accounts need a decision, if any do.
func AccountConcerns(undecided int) []Concern {
	if undecided == 0 {
		return nil
	}
	return []Concern{{Key: "directory decisions", Page: usersPage, Text: "Some LDAP users cannot log in until an " +
		"administrator decides whether an existing account is theirs."}}
}

// PushConcerns reports that containers cannot start because of their pushed images, if any cannot.
func PushConcerns(blocked int) []Concern {
	if blocked == 0 {
		return nil
	}
	return []Concern{{Key: "pushed images", Page: "/kioscadmin/overview/images", Text: "Some apps have pushed " +
		"images, which the image allow list does not admit. They keep running, but cannot start again until you " +
		"allow pushed images."}}
}

// cause is what stays the same in a warning that is repeated with other figures: its beginning without them.
func cause(warning string) string {
	for _, end := range []string{": ", ". "} {
		warning, _, _ = strings.Cut(warning, end)
	}
	words := slices.DeleteFunc(strings.Fields(warning), func(word string) bool {
		return strings.ContainsAny(word, "0123456789")
	})
	return strings.Join(words, " ")
}
