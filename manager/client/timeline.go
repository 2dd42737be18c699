package client

import (
	"context"
	"io"
	"time"
)

// Event is an event of the timeline.
type Event struct {
	Project     *string           `json:"project"`
	App         string            `json:"app"`
	Plugin      *string           `json:"plugin"` // always nil
	User        *string           `json:"user"`   // nil for Kiosc itself
	Name        string            `json:"event_name"`
	Description string            `json:"description"`
	Extra       map[string]string `json:"extra_data"` // only for owners, delegates and superusers
	Classified  bool              `json:"classified"`
	Status      []EventStatus     `json:"status_changes"` // oldest first
	Objects     []EventObject     `json:"event_objects"`
	UUID        string            `json:"sodar_uuid"`
	Via         *string           `json:"via"` // nil for the web UI
	Number      uint64            `json:"number"`
}

// EventPart has the fields that status changes and objects share.
type EventPart struct {
	Event string            `json:"event"`
	Extra map[string]string `json:"extra_data"` // empty, except for owners, delegates and superusers
	ID    string            `json:"sodar_uuid"`
}

// EventStatus is a status change of an event.
type EventStatus struct {
	EventPart
	Timestamp   Time   `json:"timestamp"`
	Type        string `json:"status_type"`
	Description string `json:"description"`
}

// EventObject is an object that an event refers to.
type EventObject struct {
	EventPart
	Label string `json:"label"`
	Name  string `json:"name"`
	Model string `json:"object_model"`
	UUID  string `json:"object_uuid"`
}

// ExportedEvent is a line of a timeline export.
type ExportedEvent struct {
	Number      uint64            `json:"number"`
	Previous    string            `json:"previous"` // hash of the previous event, in base64
	ID          string            `json:"sodar_uuid"`
	Time        time.Time         `json:"timestamp"`
	User        string            `json:"user,omitempty"`
	Via         string            `json:"via,omitempty"`
	Project     string            `json:"project,omitempty"`
	App         string            `json:"app"`
	Name        string            `json:"event_name"`
	Description string            `json:"description"`
	Objects     []ExportedObject  `json:"event_objects,omitempty"`
	Extra       map[string]string `json:"extra_data,omitempty"`
	Status      string            `json:"status"`
	Of          string            `json:"ends,omitempty"` // the event that this one completes
	Classified  bool              `json:"classified,omitempty"`
}

// ExportedObject is an object that an exported event refers to.
type ExportedObject struct {
	Label string
	Name  string
	Model string
	ID    string
}

// ExportEnd is the last line of a complete timeline export.
const ExportEnd = `{"end":true}`

// TimelineCheck is the result of verifying the timeline.
type TimelineCheck struct {
	Events uint64 `json:"events"`
	Fault  string `json:"fault,omitempty"` // describes the first altered event
}

// EventFilter selects events. The zero value selects the latest 10,000.
type EventFilter struct {
	User   string // name or UUID
	App    string
	Name   string
	Object string
	Status string
	Before uint64 // Number of the last event of the previous page
	Limit  int
}

func (r *request) events(f EventFilter) *request {
	return r.param("user", f.User).param("app", f.App).param("event_name", f.Name).param("object", f.Object).
		param("status", f.Status).param("before", f.Before).param("limit", f.Limit)
}

// SiteEvents lists events of the whole site, newest first.
func (c *Client) SiteEvents(ctx context.Context, f EventFilter) ([]Event, error) {
	return call[[]Event](ctx, c, get("/timeline/api/list/site").events(f))
}

// ProjectEvents lists events of a project, newest first.
func (c *Client) ProjectEvents(ctx context.Context, project string, f EventFilter) ([]Event, error) {
	return call[[]Event](ctx, c, get("/timeline/api/list/{project}", project).events(f))
}

// Event returns an event.
func (c *Client) Event(ctx context.Context, event string) (Event, error) {
	return call[Event](ctx, c, get("/timeline/api/retrieve/{event}", event))
}

// ExportTimeline streams one ExportedEvent per line. The export is complete only if it ends with ExportEnd. The caller
// must close the stream.
func (c *Client) ExportTimeline(ctx context.Context) (io.ReadCloser, error) {
	return c.download(ctx, post("/timeline/api/export"))
}

// VerifyTimeline checks that no event was altered or removed.
func (c *Client) VerifyTimeline(ctx context.Context) (TimelineCheck, error) {
	return call[TimelineCheck](ctx, c, get("/timeline/api/verify"))
}
