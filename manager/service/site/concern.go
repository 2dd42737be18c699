package site

import (
	"time"

	"kiosc/cluster/msg"
)

// Concern is a problem that a component reports to the site's checks, and that the checks pass on as a notification.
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
	// NodePage is the page of a node, without its ID.
	NodePage = "/kioscadmin/node/detail/"
	// BackupsPage shows the state of the backups.
	BackupsPage = "/kioscadmin/overview/backups"
)
