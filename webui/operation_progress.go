package webui

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/operations"
)

// operationPart is the progress component, whose template is "operation". A page that shows it needs the template
// "cancel-form" once, outside its live parts.
type operationPart struct {
	ID string
	// Href is the operation's page, and empty on that page.
	Href              string
	Title, State      msg.Text
	Color             string
	Step, Error       msg.Text
	Bar               progressBar
	Active, CanCancel bool
	Requester         string
	CanceledBy        string
	Created, Finished when
	// Subject and Project are set only where the page does not imply them.
	Subject *option
	Project string
}

// progressBar is the data of the template "progress".
type progressBar struct {
	Amount  msg.Text
	Percent int // -1 if unknown
}

// progressOf accepts 0 for a number that is unknown.
func progressOf(bytes, total int64) progressBar {
	switch {
	case total > 0:
		return progressBar{msg.New("%s of %s", msg.Bytes(bytes), msg.Bytes(total)),
			min(100, int(100*float64(bytes)/float64(total)))}
	case bytes > 0:
		return progressBar{msg.Bytes(bytes), -1}
	}
	return progressBar{Percent: -1}
}

func (ui *UI) operationPart(o *operations.Operation) operationPart {
	p := operationPart{
		ID:         o.ID,
		Href:       operationPath + o.ID,
		Title:      o.Title,
		Step:       o.Progress.Step,
		Error:      o.Error,
		Bar:        progressOf(o.Progress.Bytes, o.Progress.TotalBytes),
		Active:     o.Active(),
		CanCancel:  o.CanCancel(),
		Requester:  o.Requester,
		CanceledBy: o.CanceledBy,
		Created:    ui.date(o.CreatedAt),
		Finished:   ui.date(o.FinishedAt),
	}
	switch {
	case o.Canceling:
		p.State, p.Color = "canceling", "warning"
	case o.State == client.OperationQueued:
		p.State, p.Color = "queued", "secondary"
	case o.State == client.OperationRunning:
		p.State, p.Color = "in progress", "info"
	case o.State == client.OperationSucceeded:
		p.State, p.Color = "succeeded", "success"
	case o.State == client.OperationCanceled:
		p.State, p.Color = "canceled", "dark"
	default:
		p.State, p.Color = "failed", "danger"
	}
	return p
}

func anyActive(parts []operationPart) bool {
	return slices.ContainsFunc(parts, func(p operationPart) bool { return p.Active })
}

// activeOperations returns those on one object. It omits a deployment, which the app page shows as the app's state.
func (ui *UI) activeOperations(a auth.Actor, f operations.Filter) (parts []operationPart, err error) {
	f.Passive = true
	all, err := ui.svc.Operations.List(ui.done, a, f)
	for i := range all {
		if all[i].Kind != operations.KindDeployment {
			parts = append(parts, ui.operationPart(&all[i]))
		}
	}
	return parts, err
}

// requestedOperation returns the operation on an object that a form has just started, so that its outcome is shown. It
// returns nothing if id is empty or unknown, or among the active operations.
func (ui *UI) requestedOperation(a auth.Actor, id, object string, active []operationPart) ([]operationPart, error) {
	if id == "" || slices.ContainsFunc(active, func(p operationPart) bool { return p.ID == id }) {
		return nil, nil
	}
	switch o, err := ui.svc.Operations.Get(ui.done, a, id); {
	case fault.CodeOf(err) == fault.Internal:
		return nil, err
	case err == nil && o.Subject.ID == object:
		return []operationPart{ui.operationPart(&o)}, nil
	}
	return nil, nil
}

// liveOperations are those of the app page, for its event stream.
type liveOperations struct {
	html string // empty while none is active
	next time.Time
}

// refresh returns when to call it again, or 0 if a change in the state will wake the stream. It limits the calls to
// other managers, because the stream also wakes for each log line.
func (l *liveOperations) refresh(f *feed, container string) (again time.Duration, err error) {
	if wait := time.Until(l.next); l.html != "" && wait > 0 {
		return wait, nil
	}
	active, err := f.ui.activeOperations(f.actor, operations.Filter{Container: container})
	if l.html = ""; len(active) == 0 || err != nil {
		return 0, err
	}
	var out bytes.Buffer
	if err := operationTemplate.part(&out, f.language, "operations", active); err != nil {
		return 0, fmt.Errorf("rendering the operations: %w", err)
	}
	l.html, l.next = out.String(), time.Now().Add(everyPage)
	return everyPage, nil
}
