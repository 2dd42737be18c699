package state

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/validate"
)

var (
	bucketAnnouncements = bucket("announcements") // id → Announcement
	bucketDismissed     = bucket("dismissed")     // announcement id, user id → nothing
)

// Limits of announcements.
const (
	MaxAnnouncements    = 20
	MaxAnnouncementText = 2000 // characters
)

// Announcement is what administrators say to everybody, on all pages.
type Announcement struct {
	ID, Text string
	// Until is when it ends; zero for no end.
	Until time.Time
	// Public shows it also to those who aren't logged in.
	Public bool
	User   string // name of who has written it last
	At     time.Time
}

// Over reports whether the announcement has ended.
func (a *Announcement) Over(now time.Time) bool { return !a.Until.IsZero() && !now.Before(a.Until) }

// AnnouncementSet adds an announcement or changes it. With another text it is shown again to those who had dismissed
// it. Those that are over are removed.
type AnnouncementSet struct {
	Announcement Announcement
	// Mail gives all users notice of it.
	Mail bool
}

func (c *AnnouncementSet) apply(tx *Tx) (any, error) {
	f := validate.New(tx.FeatureLevel())
	validate.Required(f, "message", c.Announcement.Text, MaxAnnouncementText)
	if err := f.Err(); err != nil {
		return nil, err
	}
	all, err := tx.Announcements()
	if err != nil {
		return nil, err
	}
	var old Announcement
	count := 0
	for _, one := range all {
		switch {
		case one.ID == c.Announcement.ID:
			old = one
		case one.Over(c.Announcement.At):
			err = errors.Join(err, tx.removeAnnouncement(one.ID))
		default:
			count++
		}
	}
	if err == nil && count >= MaxAnnouncements {
		err = fault.New(fault.Conflict,
			msg.New("The limit of %d announcements is reached. Remove one first.", MaxAnnouncements))
	}
	if err == nil && old.Text != c.Announcement.Text {
		err = tx.clear(bucketDismissed, key(c.Announcement.ID, ""))
	}
	if err != nil {
		return nil, err
	}
	if c.Mail {
		n := Notice{At: c.Announcement.At, Kind: NoticeAnnouncement, Reason: c.Announcement.Text}
		if err := tx.notifyUsers(n, func(*User) bool { return true }); err != nil {
			return nil, err
		}
	}
	return c.Announcement, tx.put(bucketAnnouncements, []byte(c.Announcement.ID), c.Announcement)
}

// AnnouncementRemoved takes an announcement from all pages.
type AnnouncementRemoved struct {
	ID string
}

func (c *AnnouncementRemoved) apply(tx *Tx) (any, error) {
	if tx.raw(bucketAnnouncements, []byte(c.ID)) == nil {
		return nil, errNoAnnouncement
	}
	return nil, tx.removeAnnouncement(c.ID)
}

var errNoAnnouncement = fault.New(fault.NotFound, "There is no such announcement.")

func (tx *Tx) removeAnnouncement(id string) error {
	return errors.Join(tx.delete(bucketAnnouncements, []byte(id)), tx.clear(bucketDismissed, key(id, "")))
}

// AnnouncementDismissed no longer shows an announcement to a user.
type AnnouncementDismissed struct {
	ID, User string // ids
}

func (c *AnnouncementDismissed) apply(tx *Tx) (any, error) {
	if tx.raw(bucketAnnouncements, []byte(c.ID)) == nil {
		return nil, errNoAnnouncement
	}
	return nil, tx.putRaw(bucketDismissed, key(c.ID, c.User), []byte{1})
}

// Announcements lists all, also those that are over, the newest first.
func (tx *Tx) Announcements() (list []Announcement, err error) {
	err = each(tx, bucketAnnouncements, nil, func(_ []byte, a Announcement) bool {
		list = append(list, a)
		return true
	})
	slices.SortFunc(list, func(a, b Announcement) int { return cmp.Or(b.At.Compare(a.At), cmp.Compare(a.ID, b.ID)) })
	return list, err
}

// Dismissed reports whether a user doesn't want to see an announcement any more.
func (tx *Tx) Dismissed(announcement, user string) bool {
	return tx.raw(bucketDismissed, key(announcement, user)) != nil
}
