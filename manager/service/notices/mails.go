package notices

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/external/mail"
	"kiosc/manager/locale"
)

const (
	// morning is the hour of the one mail a day.
	morning = 7
	// maxInMail is how many notices a mail has in full.
	maxInMail = 50
	// maxFailures is how many mails may fail at a time before the server is left alone for a while.
	maxFailures = 3
	// maxRound is how many mails go out before it is looked up again what there is, and who may have it.
	maxRound = 100
)

// mails sends each user's notices together.
type mails struct {
	*Sender
	last    map[string]time.Time // when users were last sent a mail
	retries map[string]retry     // of users whose last mail failed
}

// letter is what a user is to be sent.
type letter struct {
	user    state.User
	notices []View
	numbers []uint64
	dropped int // how many notices there were besides
	// needless are the numbers of notices that need not be sent, or may not.
	needless []uint64
	// again is when there will be more to send; zero for never.
	again time.Time
}

// send sends what is due.
func (m *mails) send(ctx context.Context) (again time.Duration, err error) {
	letters, err := m.letters(time.Now())
	if err != nil {
		return 0, err
	}
	next, sent, failures := time.Now().Add(idle), 0, 0
	for i := range letters {
		if ctx.Err() != nil || sent == maxRound {
			return 0, ctx.Err()
		}
		l := &letters[i]
		if err := m.sent(ctx, l.user.ID, l.needless, 0); err != nil {
			return 0, err
		}
		switch {
		case len(l.notices) == 0:
		case failures == maxFailures:
			l.again = time.Now().Add(m.cfg.Pace.Retry)
		default:
			taken, err := m.deliver(ctx, l)
			if err != nil {
				return 0, err
			}
			if taken {
				sent++
			} else {
				failures++
			}
		}
		if !l.again.IsZero() && l.again.Before(next) {
			next = l.again
		}
	}
	return max(time.Until(next), 0), nil
}

// deliver sends one mail. Where the server doesn't take it, it says when to try again.
func (m *mails) deliver(ctx context.Context, l *letter) (taken bool, err error) {
	ctx, cancel := finishing(ctx)
	defer cancel()
	user := l.user.ID
	if err := m.cfg.Mail.Send(ctx, l.compose(m.cfg.Address)); err != nil {
		m.note(byMail, err)
		r := m.retries[user]
		r.fail(m.cfg.Pace.Retry)
		m.retries[user], l.again = r, r.at
		m.cfg.Logger.Warn("sending a notification email failed; will retry", "user", l.user.Name, "error", err)
		return false, nil
	}
	m.note(byMail, nil)
	delete(m.retries, user)
	m.last[user] = time.Now()
	return true, m.sent(ctx, user, l.numbers, l.dropped)
}

// letters are those of all users who have something that is to be sent, now or later.
func (m *mails) letters(now time.Time) (letters []letter, err error) {
	err = m.cfg.Node.Store().View(func(tx *state.Tx) error {
		all, err := tx.UnsentNotices()
		if err != nil {
			return err
		}
		delete(all, state.Webhook)
		order := func(id string) uint64 { // what is for everybody keeps nobody waiting
			if first := &all[id][0]; first.Kind != state.NoticeAnnouncement {
				return first.Number
			}
			return math.MaxUint64
		}
		for _, id := range slices.SortedFunc(maps.Keys(all), func(a, b string) int {
			return cmp.Compare(order(a), order(b))
		}) {
			l, err := m.letter(tx, id, all[id], now)
			if err != nil {
				return err
			}
			letters = append(letters, l)
		}
		return nil
	})
	return letters, err
}

// letter sorts the notices that a user was not sent yet.
func (m *mails) letter(tx *state.Tx, id string, unsent []state.Notice, now time.Time) (l letter, err error) {
	user, _, err := tx.User(id)
	if err != nil {
		return l, err
	}
	if user.Email, err = tx.NoticeAddress(&user); err != nil {
		return l, err
	}
	l.user, l.user.ID = user, id
	reachable := m.cfg.Mail != nil && user.Active && mail.CheckAddress(user.Email) == nil
	soon := later(unsent[0].At.Add(m.cfg.Pace.Gather), m.last[id].Add(m.cfg.Pace.Pause))
	for i := range unsent {
		n := &unsent[i]
		mails, err := tx.MailsFor(id, n.Project)
		if err != nil {
			return l, err
		}
		due := soon
		switch {
		case !reachable || now.Sub(n.At) > stale || mails == state.MailsNever || mails == state.MailsOff ||
			!sees(tx, auth.Actor{User: user}, n):
			l.needless = append(l.needless, n.Number)
			continue
		case mails == state.MailsDaily:
			due = m.nextMorning(n.At)
		}
		if due = later(due, m.retries[id].at); now.Before(due) {
			if l.again.IsZero() || due.Before(l.again) {
				l.again = due
			}
			continue
		}
		view, err := viewFor(tx, auth.Actor{User: user}, n, m.cfg.Address)
		if err != nil {
			return l, err
		}
		l.notices, l.numbers = append(l.notices, view), append(l.numbers, n.Number)
	}
	l.dropped, err = tx.DroppedNotices(id)
	return l, err
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// nextMorning is when the next mail of a day goes out after a time.
func (m *mails) nextMorning(after time.Time) time.Time {
	after = after.In(m.cfg.Zone)
	at := time.Date(after.Year(), after.Month(), after.Day(), morning, 0, 0, 0, m.cfg.Zone)
	if !at.After(after) {
		at = at.AddDate(0, 0, 1)
	}
	return at
}

// compose writes the mail, in the user's language.
func (l *letter) compose(address string) mail.Message {
	in := locale.Choose(l.user.Language, "")
	subject, count := l.notices[0].In(in).Title, len(l.notices)+l.dropped
	if count > 1 {
		subject += in.Text(msg.New(", and %d more", count-1))
	}
	var text strings.Builder
	for _, n := range l.notices[:min(len(l.notices), maxInMail)] {
		fmt.Fprintf(&text, "%s\n", n.In(in).Text)
		if address != "" {
			fmt.Fprintf(&text, "%s\n", n.URL)
		}
		text.WriteByte('\n')
	}
	if more := count - min(len(l.notices), maxInMail); more > 0 {
		text.WriteString(in.Text(msg.New(
			"%d more notifications are not shown. See the Notifications page and your projects' "+
				"timelines.", more)) + "\n\n")
	}
	text.WriteString(in.Text("Manage your email preferences on the Notifications page"))
	if address != "" {
		text.WriteString(": " + address + Page)
	}
	text.WriteByte('\n')
	sum := sha256.Sum256(fmt.Append(nil, l.user.ID, l.notices[0].ID, l.numbers))
	return mail.Message{To: l.user.Email, Subject: subject, Text: text.String(), ID: hex.EncodeToString(sum[:16])}
}
