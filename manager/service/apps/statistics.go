package apps

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// Lengths of a period of usage statistics, in days.
const (
	DefaultPeriod = 30
	maxPeriod     = 3660
)

// FirstOfLast returns the first day of a period that ends today, in the site's time zone.
func FirstOfLast(days int) string {
	year, month, day := time.Now().Date()
	return time.Date(year, month, day+1-days, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
}

// period validates the ends of a period and supplies their defaults.
func period(from, to string) (first, last string, err error) {
	const example = "Enter a date such as 2026-01-31."
	end, err := time.Parse(time.DateOnly, cmp.Or(to, FirstOfLast(1)))
	if err != nil || end.Year() < 1970 {
		return "", "", fault.Field("to", example)
	}
	start, err := time.Parse(time.DateOnly, cmp.Or(from, end.AddDate(0, 0, 1-DefaultPeriod).Format(time.DateOnly)))
	switch {
	case err != nil:
		return "", "", fault.Field("from", example)
	case start.After(end):
		return "", "", fault.Field("from", "The period ends before it starts. Enter an earlier first day.")
	case !start.AddDate(0, 0, maxPeriod).After(end):
		return "", "", fault.Field("from", "A period can be up to ten years long. Enter a later first day.")
	}
	return start.Format(time.DateOnly), end.Format(time.DateOnly), nil
}

// Statistics returns the usage statistics of an app with its published versions, or of one published version. Both
// ends of the period are optional.
func (s *Service) Statistics(a auth.Actor, id, from, to string) (out client.Statistics, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err := ContainerFor(tx, a, id, auth.ViewLogs)
		if err != nil {
			return err
		}
		if out.From, out.To, err = period(from, to); err != nil {
			return err
		}
		out.TimeZone = time.Now().Format("MST")
		if since := tx.StatisticsSince(); since != "" {
			out.CountedSince = &since
		}
		for _, id := range append([]string{c.ID}, tx.VersionIDsOf(c.ID)...) {
			series, err := seriesOf(tx, id, out.From, out.To)
			if err != nil {
				return err
			}
			series.Title = cmp.Or(series.Title, c.Spec.Title)
			out.Series = append(out.Series, series)
		}
		return nil
	})
	return out, err
}

// seriesOf leaves the title of an app empty.
func seriesOf(tx *state.Tx, id, from, to string) (client.StatisticsSeries, error) {
	version, versionErr := tx.VersionOf(id)
	t, withdrawn, tombstoneErr := tx.Tombstone(id)
	s := client.StatisticsSeries{
		Container: id,
		Title:     t.Title,
		Version:   t.Name,
		Withdrawn: withdrawn,
		Days:      []client.StatisticsDay{},
	}
	if version != nil {
		s.Title, s.Version = version.Title, version.Name
	}
	days, err := tx.Statistics(id, from, to)
	for _, d := range days {
		s.Visits, s.AnonymousVisits = s.Visits+d.Visits, s.AnonymousVisits+d.Anonymous
		s.PeakUsers = max(s.PeakUsers, d.Users)
		s.Days = append(s.Days, client.StatisticsDay{
			Date:            d.Day,
			Visits:          d.Visits,
			AnonymousVisits: d.Anonymous,
			Users:           d.Users,
		})
	}
	return s, errors.Join(versionErr, tombstoneErr, err)
}

// Rank is an app or a published version in the site's usage statistics.
type Rank struct {
	*Entry
	Visits int
	// LastUsed is the time of the last request of any kind, or zero.
	LastUsed time.Time
	// New means that it was created during the period.
	New bool
}

// Ranking has the apps and published versions of the site that were used, or unused, in a period that ends today.
type Ranking struct {
	Ranks []Rank
	// From is the first day of the period, and CountedSince is as in state.Tx.StatisticsSince.
	From, CountedSince string
}

// Ranking lists the used apps, most visits first, or the unused ones, longest unused first. An app without visits is
// used if it had any request, such as one from a script. pick selects the page, and must not call a service.
func (s *Service) Ranking(a auth.Actor, days int, unused bool, pick func([]Rank) []Rank) (out Ranking, err error) {
	if err := a.CheckAdmin(); err != nil {
		return out, err
	}
	if days < 1 || days > maxPeriod {
		return out, fault.Field("days", msg.New("Ensure this value is between %d and %d.", 1, maxPeriod))
	}
	entries, err := s.Entries(a, WithVersions)
	if err != nil {
		return out, err
	}
	out.From = FirstOfLast(days)
	inPeriod := func(t time.Time) bool { return t.Local().Format(time.DateOnly) >= out.From }
	err = s.store.View(func(tx *state.Tx) (err error) {
		out.CountedSince = tx.StatisticsSince()
		var all []Rank
		for _, e := range entries {
			r := Rank{Entry: e, New: inPeriod(e.CreatedAt)}
			if r.Visits, err = tx.VisitsSince(e.ID, out.From); err == nil && r.Visits == 0 {
				_, r.LastUsed, err = tx.LastAccess(e.ID)
			}
			if err != nil {
				return err
			}
			if used := r.Visits > 0 || inPeriod(r.LastUsed); used != unused {
				all = append(all, r)
			}
		}
		slices.SortStableFunc(all, func(a, b Rank) int {
			if unused {
				return cmp.Or(a.LastUsed, a.CreatedAt).Compare(cmp.Or(b.LastUsed, b.CreatedAt))
			}
			return cmp.Compare(b.Visits, a.Visits)
		})
		out.Ranks = pick(all)
		for i, r := range out.Ranks { // LastAccess reads a record for each user, so busy apps get it only on this page
			if _, out.Ranks[i].LastUsed, err = tx.LastAccess(r.ID); err != nil {
				return err
			}
		}
		return nil
	})
	return out, err
}

// PruneStatistics removes usage statistics older than the retention period and returns a summary. A period of 0 keeps
// them all.
func (s *Service) PruneStatistics(ctx context.Context, retention time.Duration) (msg.Text, error) {
	var since string
	err := s.store.View(func(tx *state.Tx) error {
		since = tx.StatisticsSince() // empty below feature level 7
		return nil
	})
	first, removed := FirstOfLast(int(retention/(24*time.Hour))), 0
	for more := retention > 0 && since != "" && since < first; more && err == nil; {
		var n int
		n, err = timeline.Propose[int](ctx, s.cfg.Timeline, &state.StatisticsPruned{Day: first})
		removed, more = removed+n, n > 0
	}
	return msg.New("%d daily records removed", removed), err
}
