package client

import (
	"context"
	"time"
)

// Announcement is a message from the administrators that all pages show.
type Announcement struct {
	ID       string     `json:"sodar_uuid"`
	Message  string     `json:"message"`
	Expires  *time.Time `json:"date_expire"`
	Public   bool       `json:"public"` // also shown to anonymous visitors
	Modified time.Time  `json:"date_modified"`
	User     string     `json:"user"` // name of the last editor
}

// AnnouncementInput creates or replaces an announcement.
type AnnouncementInput struct {
	Message string `json:"message"`
	Days    int    `json:"days"` // from now; 0 for no expiry
	Public  bool   `json:"public"`
	Mail    bool   `json:"mail"` // also email it to all users
}

// Announcements lists the announcements that have not expired.
func (c *Client) Announcements(ctx context.Context) ([]Announcement, error) {
	return call[[]Announcement](ctx, c, get("/kioscadmin/api/announcements/list"))
}

// CreateAnnouncement creates an announcement.
func (c *Client) CreateAnnouncement(ctx context.Context, in AnnouncementInput) (Announcement, error) {
	return call[Announcement](ctx, c, post("/kioscadmin/api/announcements/create").json(in))
}

// ReplaceAnnouncement replaces an announcement. If the message changes, all users see it again.
func (c *Client) ReplaceAnnouncement(ctx context.Context, announcement string,
	in AnnouncementInput) (Announcement, error) {
	return call[Announcement](ctx, c, put("/kioscadmin/api/announcements/update/{announcement}", announcement).json(in))
}

// DeleteAnnouncement deletes an announcement.
func (c *Client) DeleteAnnouncement(ctx context.Context, announcement string) error {
	return c.exec(ctx, del("/kioscadmin/api/announcements/delete/{announcement}", announcement))
}
