package webui

import (
	"net/url"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/projects"
)

const (
	// blockedAtLog is how many blocked destinations are shown at a container's log.
	blockedAtLog = 5
	// everyBlocked limits how often an event stream reads them, since each log line wakes it.
	everyBlocked = time.Second
)

// blockedList has no CSRF token, because scripts receive it. Its buttons submit the page's form "allow-egress".
type blockedList struct {
	Project        string
	Rows           []blockedRow
	WithContainers bool
	// More counts the rows that only the project's page shows.
	More int
	// Hint explains why there are no buttons.
	Hint msg.Text
}

type blockedRow struct {
	projects.Blocked
	Protocol msg.Text
	Time     when
	// Action is the URL of the Allow button; empty for none. Question protects against a row that moves under the
	// pointer, since the app decides what the list contains.
	Action   string
	Question msg.Text
}

func (ui *UI) blockedList(project string, e projects.Egress) blockedList {
	list := blockedList{Project: project}
	switch {
	case e.MayChange || !slices.ContainsFunc(e.Blocked, func(b projects.Blocked) bool { return b.Rule != "" }):
	case e.Locked:
		list.Hint = "The egress policy is locked. Ask an administrator to allow a destination."
	default:
		list.Hint = "Ask the project's owner or a delegate to allow a destination."
	}
	for _, b := range e.Blocked {
		row := blockedRow{Blocked: b, Protocol: protocolText(b.Destination.Protocol), Time: ui.date(b.At)}
		if e.MayChange && b.Rule != "" {
			row.Action = allowPath + project + "?rule=" + url.QueryEscape(b.Rule)
			row.Question = msg.New("Allow all apps of this project to send data to %s?", b.Rule)
			if e.Inherited {
				row.Question = msg.Join(" ", row.Question, "The project will have its own policy and no longer "+
					"follow the site default.")
			}
		}
		list.Rows = append(list.Rows, row)
	}
	return list
}

func protocolText(protocol string) msg.Text {
	if protocol == egress.DNS {
		return "DNS lookup"
	}
	return msg.Verbatim(strings.ToUpper(protocol))
}

// blockedOf lists the latest blocked destinations of a container.
func (ui *UI) blockedOf(a auth.Actor, view apps.ContainerView) (blockedList, error) {
	e, err := ui.svc.Projects.Egress(a, view.Project)
	if err != nil {
		return blockedList{}, err
	}
	own := slices.DeleteFunc(e.Blocked, func(b projects.Blocked) bool { return b.Container != view.Container.ID })
	e.Blocked = own[:min(len(own), blockedAtLog)]
	list := ui.blockedList(view.Project, e)
	list.More = len(own) - len(list.Rows)
	return list, nil
}

// blockedPart is the part of the Network page that follows the state. The forms are outside of it.
type blockedPart struct {
	List blockedList
	// Shown is false for users who may not see the list, and for an open policy that has blocked nothing.
	Shown bool
}

func (b blockedPart) pieces() (from localized, rows, parts []piece) {
	return networkTemplate, nil, []piece{{"blocked", "blocked-part", b}}
}

func (ui *UI) blockedIn(v *request) (lister, error) {
	project, err := id(v.Ctx, "project")
	return func(a auth.Actor) (liveContent, error) {
		e, err := ui.svc.Projects.Egress(a, project)
		if err != nil {
			return nil, err
		}
		b := blockedPart{List: ui.blockedList(project, e)}
		b.List.WithContainers = true
		b.Shown = len(e.Blocked) > 0 ||
			e.Policy.Restricted && ui.svc.Projects.Refusal(a, project, auth.ViewLogs) == nil
		return b, nil
	}, err
}

// liveBlocked is the HTML of a container's blocked destinations in an event stream.
type liveBlocked struct {
	html string
	read time.Time
}

// refresh reads the list again. If that would be too soon, it returns how long to wait.
func (b *liveBlocked) refresh(f *feed, view apps.ContainerView) (wait time.Duration, err error) {
	if wait = everyBlocked - time.Since(b.read); wait > 0 {
		return wait, nil
	}
	list, err := f.ui.blockedOf(f.actor, view)
	if err != nil {
		return 0, err
	}
	var html strings.Builder
	err = detailTemplate.part(&html, f.language, "blocked-section", list)
	b.html, b.read = html.String(), time.Now()
	return 0, err
}
