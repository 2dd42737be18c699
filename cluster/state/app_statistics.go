package state

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/store"
)

var (
	bucketStatistics    = bucket("statistics") // container id, day → DayCounts
	metaStatisticsSince = []byte("statistics_since")
)

// VisitPause is the time without a page load after which the next one starts a visit.
const VisitPause = 30 * time.Minute

// DayCounts are the usage statistics of an app or a published version for one day. They identify nobody.
type DayCounts struct {
	// Visits includes Anonymous, which are those through share links and to public versions.
	Visits, Anonymous int
	// Users counts distinct accounts.
	Users int
	// Earlier is the sum of Visits on all earlier days, so that the sum of any period takes two reads.
	Earlier int
}

// PageLoad is the latest request for a page in an Access.
type PageLoad struct {
	At time.Time
	// Day is the date in the site's time zone, such as 2026-01-31, and Midnight its start.
	Day      string
	Midnight time.Time
	// The state has only the time of a user's last request, which may have been polling. If that time is still Seen,
	// the manager knows that the user has loaded no page after Previous.
	Seen, Previous time.Time
}

func isDay(text string) bool {
	_, err := time.Parse(time.DateOnly, text)
	return err == nil
}

// countVisit must precede noteAccess, whose record keeps other managers and retries from counting the visit again.
func (tx *Tx) countVisit(a Access, cont *Container) error {
	p := a.Page
	if p == nil || !isDay(p.Day) || CameForReview(a.User) || cont.Version != nil && cont.Version.Withdrawn {
		return nil
	}
	previous, err := tx.LastAccessOf(cont.ID, a.User)
	if err != nil {
		return err
	}
	if previous.Equal(p.Seen) {
		previous = p.Previous
	}
	firstOfDay := previous.Before(p.Midnight)
	if !firstOfDay && p.At.Sub(previous) < VisitPause {
		return nil
	}
	counts, err := tx.openDay(cont.ID, p.Day)
	if err != nil {
		return err
	}
	counts.Visits++
	if CameByLink(a.User) { // later visitors reuse the name, so it does not identify a person
		counts.Anonymous++
	} else if firstOfDay || counts.Users == 0 {
		counts.Users++
	}
	if since := tx.StatisticsSince(); since == "" || p.Day < since {
		err = tx.putRaw(store.Meta, metaStatisticsSince, []byte(p.Day))
	}
	return errors.Join(err, tx.put(bucketStatistics, key(cont.ID, p.Day), counts))
}

// openDay returns the counts of a day that gets another visit, and adds that visit to Earlier of the following days.
// These exist only if a report arrives after midnight.
func (tx *Tx) openDay(container, day string) (counts DayCounts, err error) {
	counts, exists, err := get[DayCounts](tx, bucketStatistics, key(container, day))
	if err == nil && !exists {
		counts.Earlier, err = tx.visitsBefore(container, day)
	}
	if err != nil {
		return counts, err
	}
	later, err := tx.Statistics(container, day+"\x00", endOfDays)
	for _, d := range later {
		d.Earlier++
		err = errors.Join(err, tx.put(bucketStatistics, key(container, d.Day), d.DayCounts))
	}
	return counts, err
}

// endOfDays sorts after every day.
const endOfDays = "~"

// visitsBefore returns the running total at the start of a day. It includes days that have expired.
func (tx *Tx) visitsBefore(container, day string) (int, error) {
	var c DayCounts
	for _, raw := range tx.kv.From(bucketStatistics, key(container, ""), key(container, day)) {
		err := store.Unmarshal(raw, &c)
		return c.Earlier, err
	}
	for _, raw := range tx.kv.Before(bucketStatistics, key(container, ""), key(container, day)) {
		err := store.Unmarshal(raw, &c)
		return c.Earlier + c.Visits, err
	}
	return 0, nil
}

// VisitsSince returns the sum of a container's visits from a day on. Its cost does not depend on the number of days.
func (tx *Tx) VisitsSince(container, day string) (int, error) {
	before, err := tx.visitsBefore(container, day)
	all, allErr := tx.visitsBefore(container, endOfDays)
	return all - before, errors.Join(err, allErr)
}

// CountedDay is a day with visits.
type CountedDay struct {
	Day string
	DayCounts
}

// Statistics returns a container's days with visits in a period that includes both ends, oldest first.
func (tx *Tx) Statistics(container, from, to string) (days []CountedDay, err error) {
	of := key(container, "")
	for k, raw := range tx.kv.From(bucketStatistics, of, key(container, from)) {
		d := CountedDay{Day: string(k[len(of):])}
		if d.Day > to {
			break
		}
		if err := store.Unmarshal(raw, &d.DayCounts); err != nil {
			return nil, err
		}
		days = append(days, d)
	}
	return days, nil
}

// StatisticsSince returns the first day that the site's statistics cover, or "" if no visit was ever counted.
func (tx *Tx) StatisticsSince() string { return string(tx.raw(store.Meta, metaStatisticsSince)) }

// removeStatistics must precede releaseVersions. The statistics of a withdrawn version stay as long as its app.
func (c *Container) removeStatistics(tx *Tx) (err error) {
	if v := c.Version; v != nil && v.Of != "" && tx.VersionID(v.Of, v.Name) == c.ID {
		return nil
	}
	for _, id := range append(tx.VersionIDsOf(c.ID), c.ID) {
		err = errors.Join(err, tx.clear(bucketStatistics, key(id, "")))
	}
	return err
}

// StatisticsPruned removes the oldest usage statistics. It returns the number of removed records, and must be repeated
// until that is 0.
type StatisticsPruned struct {
	// Day is the first one to keep.
	Day string
}

func (c *StatisticsPruned) apply(tx *Tx) (any, error) {
	if !isDay(c.Day) {
		return nil, fault.New(fault.Invalid, "Enter a date such as 2026-01-31.")
	}
	var expired [][]byte
	for k := tx.seek(bucketStatistics, nil); k != nil && len(expired) < maxPruned; {
		container, day, _ := bytes.Cut(k, []byte{0})
		next := key(string(container), endOfDays)
		if string(day) < c.Day {
			expired, next = append(expired, slices.Clone(k)), append(slices.Clone(k), 0)
		}
		k = tx.seek(bucketStatistics, next)
	}
	var err error
	for _, k := range expired {
		err = errors.Join(err, tx.delete(bucketStatistics, k))
	}
	if since := tx.StatisticsSince(); len(expired) < maxPruned && since != "" && since < c.Day {
		err = errors.Join(err, tx.putRaw(store.Meta, metaStatisticsSince, []byte(c.Day)))
	}
	return len(expired), err
}
