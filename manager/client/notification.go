package client

import (
	"context"
	"time"
)

// Notification is a notification that the caller has received.
type Notification struct {
	ID        string    `json:"sodar_uuid"`
	Kind      string    `json:"kind"`
	At        time.Time `json:"date"`
	Title     string    `json:"title"`
	Text      string    `json:"text"`
	URL       string    `json:"url"` // a path if the site's URL is not configured
	Project   string    `json:"project"`
	Container string    `json:"container"`
	Read      bool      `json:"read"`
}

// MarkReadInput selects notifications.
type MarkReadInput struct {
	IDs []string `json:"notices"`
}

// EmailPreference specifies when notifications are emailed.
type EmailPreference struct {
	Mails string `json:"mails"` // soon, daily, never, or empty for the default; off mutes a project entirely
}

// Notifications lists the caller's notifications, newest first.
func (c *Client) Notifications(ctx context.Context) ([]Notification, error) {
	return call[[]Notification](ctx, c, get("/notices/api/list"))
}

// MarkNotificationsRead marks notifications as read, and lists all.
func (c *Client) MarkNotificationsRead(ctx context.Context, in MarkReadInput) ([]Notification, error) {
	return call[[]Notification](ctx, c, post("/notices/api/read").json(in))
}

// EmailPreference returns the caller's preference for all projects.
func (c *Client) EmailPreference(ctx context.Context) (EmailPreference, error) {
	return call[EmailPreference](ctx, c, get("/notices/api/mails"))
}

// SetEmailPreference sets the caller's preference for all projects.
func (c *Client) SetEmailPreference(ctx context.Context, in EmailPreference) error {
	return c.exec(ctx, put("/notices/api/mails").json(in))
}

// ProjectEmailPreference returns the caller's preference for one project.
func (c *Client) ProjectEmailPreference(ctx context.Context, project string) (EmailPreference, error) {
	return call[EmailPreference](ctx, c, get("/notices/api/mails/{project}", project))
}

// SetProjectEmailPreference sets the caller's preference for one project.
func (c *Client) SetProjectEmailPreference(ctx context.Context, project string, in EmailPreference) error {
	return c.exec(ctx, put("/notices/api/mails/{project}", project).json(in))
}

// SendTestNotification sends a notification to the caller and the webhook.
func (c *Client) SendTestNotification(ctx context.Context) error {
	return c.exec(ctx, post("/kioscadmin/api/notices/test"))
}
