package state

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/store"
)

var (
	bucketNotices = bucket("notices")          // user id, number (8 bytes) → Notice
	bucketUnsent  = bucket("notices_unsent")   // the same key → nothing, for those that are still to be sent
	bucketDropped = bucket("notices_left_out") // user id → how many were dropped before they were sent
)

// TopicNotices wakes those who send notices.
const TopicNotices = "notices"

// Webhook stands for the site's webhook where notices belong to a user. It gets all of them.
const Webhook = ""

// Limits of how many notices are kept: the newest of each user, and those that the webhook has not had yet.
const (
	MaxNotices        = 200
	MaxWebhookNotices = 1000
)

// NoticeKind is what a notification is about.
type NoticeKind string

// The kinds of notices.
const (
	NoticeAppFailed   NoticeKind = "app_failed"   // an app is down, and is not started again
	NoticeAppStopped  NoticeKind = "app_stopped"  // an app was stopped for disuse, or at the end of its lifetime
	NoticeHostDrained NoticeKind = "host_drained" // apps move away from a Docker host
	NoticeConcern     NoticeKind = "concern"      // for administrators: something needs attention
	NoticeConcernOver NoticeKind = "concern_over" // and no longer does
	// NoticeAnnouncement is an announcement that shall reach people by mail, too.
	NoticeAnnouncement NoticeKind = "announcement"
	NoticeTest         NoticeKind = "test"
)

// Notice tells someone what has happened while they were not there to see it.
type Notice struct {
	// Number grows with each notice of the site. ID is the same for all who get the notice.
	Number uint64
	ID     string
	At     time.Time
	Kind   NoticeKind
	// Project and Container are ids; empty for none.
	Project, Container string
	// About is what the notice is about, as it was called then: an app, or a Docker host.
	About string
	// Reason is a sentence; it may be empty.
	Reason string
	// Retries is how often a failed app was started again without avail.
	Retries int `cbor:",omitempty"`
	// Instance is the ID of the failed instance if the rest of the app is unaffected, and Visitor its user's name.
	Instance, Visitor string `cbor:",omitempty"`
	// Apps are the titles of those that leave a drained host, and MoreApps how many others do. Their visitors can
	// continue until Until.
	Apps     []string  `cbor:",omitempty"`
	MoreApps int       `cbor:",omitempty"`
	Until    time.Time `cbor:",omitzero"`
	// Volume is the volume that the notice is about, from feature level 6.
	Volume VolumeRef `cbor:",omitzero" json:"-"`
	// Watched means that the app's watchers are among the recipients. They need no permission to read its log.
	Watched bool `cbor:",omitempty" json:"-"`
	// Read says that the user has seen it.
	Read bool
	// ReasonMsg is Reason for translation; see msg.Stored.
	ReasonMsg msg.Text `cbor:",omitempty" json:"-"`
}

var metaNoticeNumber = []byte("notice_number")

// notify gives a notice to users, and to the webhook.
func (tx *Tx) notify(n Notice, users []string) error {
	if tx.FeatureLevel() < Release090 {
		return nil
	}
	n.ReasonMsg = tx.message(n.Reason, n.ReasonMsg)
	n.Number = 1
	if v := tx.raw(store.Meta, metaNoticeNumber); v != nil {
		n.Number += binary.BigEndian.Uint64(v)
	}
	n.ID = eventID("notice", string(n.Kind), strconv.Itoa(int(n.Number)), n.At.Format(time.RFC3339Nano))
	err := errors.Join(tx.putRaw(store.Meta, metaNoticeNumber, be64(n.Number)), tx.give(n, Webhook, MaxWebhookNotices))
	for _, user := range users {
		if err == nil {
			err = tx.give(n, user, MaxNotices)
		}
	}
	tx.touch(TopicNotices)
	return err
}

// give adds a notice to those of a user, of which there may be so many.
func (tx *Tx) give(n Notice, user string, most int) error {
	mails, err := tx.MailsFor(user, n.Project)
	if err != nil || mails == MailsOff {
		return err
	}
	prefix := key(user, "")
	if tx.count(bucketNotices, prefix, most) == most {
		if err := tx.dropOldest(user, prefix); err != nil {
			return err
		}
	}
	at := slices.Concat(prefix, be64(n.Number))
	if mails != MailsNever {
		err = tx.putRaw(bucketUnsent, at, []byte{1})
	}
	return errors.Join(err, tx.put(bucketNotices, at, n))
}

// dropOldest makes room for a notice.
func (tx *Tx) dropOldest(user string, prefix []byte) error {
	for k := range tx.all(bucketNotices, prefix) {
		k = slices.Clone(k)
		if tx.raw(bucketUnsent, k) != nil {
			dropped, err := tx.DroppedNotices(user)
			if err := errors.Join(err, tx.put(bucketDropped, key(user, ""), dropped+1)); err != nil {
				return err
			}
		}
		return errors.Join(tx.delete(bucketUnsent, k), tx.delete(bucketNotices, k))
	}
	return nil
}

// notifyProject gives a notice to all who get those of its project: its owner and delegates, though not those of the
// categories above, and everybody who has chosen to. The users in also get it in any case.
func (tx *Tx) notifyProject(n Notice, also ...string) error {
	getting := make(map[string]bool)
	prefix := key(n.Project, "")
	roles, err := tx.RolesOf(n.Project)
	for _, r := range roles {
		getting[r.User] = r.Role == Owner || r.Role == Delegate
	}
	err = errors.Join(err,
		each(tx, bucketGroupRoles, prefix, func(k []byte, role Role) bool {
			user := string(k[len(prefix):])
			getting[user] = getting[user] || role == Owner || role == Delegate
			return true
		}),
		each(tx, bucketMails, prefix, func(k []byte, _ Mails) bool {
			getting[string(k[len(prefix):])] = true
			return true
		}))
	if err != nil {
		return err
	}
	for _, user := range also {
		getting[user] = true
	}
	maps.DeleteFunc(getting, func(_ string, gets bool) bool { return !gets })
	return tx.notify(n, slices.Sorted(maps.Keys(getting)))
}

// notifyAdmins gives a notice to all superusers.
func (tx *Tx) notifyAdmins(n Notice) error {
	return tx.notifyUsers(n, func(u *User) bool { return u.Superuser })
}

// notifyUsers gives a notice to the active users that which chooses.
func (tx *Tx) notifyUsers(n Notice, which func(u *User) bool) error {
	var chosen []string
	err := each(tx, bucketUsers, nil, func(_ []byte, u User) bool {
		if u.Active && which(&u) {
			chosen = append(chosen, u.ID)
		}
		return true
	})
	return errors.Join(err, tx.notify(n, chosen))
}

// NoticesRead notes that a user has seen some notices, by their numbers.
type NoticesRead struct {
	User    string // id
	Numbers []uint64
}

func (c *NoticesRead) apply(tx *Tx) (any, error) {
	if len(c.Numbers) > MaxNotices {
		return nil, fault.New(fault.Invalid, msg.New("A command can contain at most %d notifications.", MaxNotices))
	}
	for _, number := range c.Numbers {
		at := slices.Concat(key(c.User, ""), be64(number))
		n, known, err := get[Notice](tx, bucketNotices, at)
		if err != nil {
			return nil, err
		}
		if !known || n.Read {
			continue
		}
		n.Read = true
		if err := tx.put(bucketNotices, at, n); err != nil {
			return nil, err
		}
	}
	tx.touch(TopicNotices)
	return nil, nil
}

// NoticesSent notes that notices of a user, by their numbers, need not be sent any more: the mail server or the
// receiver of the webhook has them, or nobody wants them there.
type NoticesSent struct {
	User    string // id, or Webhook
	Numbers []uint64
	// Dropped is how many of those that were dropped have been told of, too.
	Dropped int
}

func (c *NoticesSent) apply(tx *Tx) (any, error) {
	if len(c.Numbers) > MaxWebhookNotices {
		return nil, fault.New(fault.Invalid, msg.New("A command can contain at most %d "+
			"notifications.", MaxWebhookNotices))
	}
	for _, number := range c.Numbers {
		at := slices.Concat(key(c.User, ""), be64(number))
		err := tx.delete(bucketUnsent, at)
		if c.User == Webhook {
			err = errors.Join(err, tx.delete(bucketNotices, at))
		}
		if err != nil {
			return nil, err
		}
	}
	if c.Dropped == 0 {
		return nil, nil
	}
	dropped, err := tx.DroppedNotices(c.User)
	return nil, errors.Join(err, tx.put(bucketDropped, key(c.User, ""), max(dropped-c.Dropped, 0)))
}

// TestNoticeGiven gives a notice that tells of nothing to a user and the webhook, to see whether it comes.
type TestNoticeGiven struct {
	User string // id; empty for the webhook alone
	At   time.Time
}

func (c *TestNoticeGiven) apply(tx *Tx) (any, error) {
	var users []string
	if c.User != "" {
		users = []string{c.User}
	}
	return nil, tx.notify(Notice{At: c.At, Kind: NoticeTest}, users)
}

// NoticesOf returns a user's notices, the oldest first.
func (tx *Tx) NoticesOf(user string) (list []Notice, err error) {
	err = each(tx, bucketNotices, key(user, ""), func(_ []byte, n Notice) bool {
		list = append(list, n)
		return true
	})
	return list, err
}

// UnsentNotices returns those that are still to be sent, the oldest first, by users and Webhook.
func (tx *Tx) UnsentNotices() (map[string][]Notice, error) {
	all := make(map[string][]Notice)
	for k := range tx.all(bucketUnsent, nil) {
		n, known, err := get[Notice](tx, bucketNotices, k)
		if err != nil {
			return nil, err
		}
		if user := string(k[:len(k)-9]); known { // before the zero byte and the number
			all[user] = append(all[user], n)
		}
	}
	return all, nil
}

// DroppedNotices is how many notices of a user, or of Webhook, were dropped before they could be sent, since that was
// last told.
func (tx *Tx) DroppedNotices(user string) (int, error) {
	n, _, err := get[int](tx, bucketDropped, key(user, ""))
	return n, err
}
