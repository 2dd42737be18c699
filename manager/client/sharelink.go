package client

import "context"

// ShareLink gives people without an account access to an app.
type ShareLink struct {
	UUID        string      `json:"sodar_uuid"`
	Container   string      `json:"container"`
	Label       string      `json:"label"`
	Review      bool        `json:"review"` // anonymous review
	Terms       string      `json:"terms"`  // visitors must accept them
	Issuer      string      `json:"issuer"`
	Password    bool        `json:"has_password"`
	Visitors    int         `json:"visitors"`
	MaxVisitors int         `json:"max_visitors"`
	DateCreated Time        `json:"date_created"`
	DateExpire  Time        `json:"date_expire"`
	DateUsed    *Time       `json:"date_last_use"`
	Visits      []DayVisits `json:"visits"`         // of a review, before today
	Link        string      `json:"link,omitempty"` // URL; only returned on creation
}

// DayVisits counts the visits that began on a day in UTC.
type DayVisits struct {
	Date   string `json:"date"`
	Visits int    `json:"visits"`
}

// ShareLinkInput creates a share link. Label and Days are required.
type ShareLinkInput struct {
	Label       string        `json:"label"`
	Review      bool          `json:"review"`
	Terms       string        `json:"terms"`
	Days        int           `json:"days"`
	MaxVisitors Optional[int] `json:"max_visitors,omitzero"` // concurrent visitors
	Password    string        `json:"password"`
}

// ShareLinks lists a container's share links.
func (c *Client) ShareLinks(ctx context.Context, container string) ([]ShareLink, error) {
	return call[[]ShareLink](ctx, c, get("/containers/api/links/{container}", container))
}

// CreateShareLink creates a share link.
func (c *Client) CreateShareLink(ctx context.Context, container string, in ShareLinkInput) (ShareLink, error) {
	return call[ShareLink](ctx, c, post("/containers/api/links/{container}", container).json(in))
}

// ShareLinkExtension sets a link's new expiry.
type ShareLinkExtension struct {
	Days int `json:"days"` // from now
}

// ExtendShareLink postpones a link's expiry.
func (c *Client) ExtendShareLink(ctx context.Context, container, link string,
	in ShareLinkExtension) (ShareLink, error) {
	return call[ShareLink](ctx, c, post("/containers/api/links/{container}/{link}/extend", container, link).json(in))
}

// RevokeShareLink revokes a share link and disconnects its visitors.
func (c *Client) RevokeShareLink(ctx context.Context, container, link string) error {
	return c.exec(ctx, del("/containers/api/links/{container}/{link}", container, link))
}
