package state

import "time"

// reviewer is what every visitor of a link for a review is called, so that apps can't tell them apart.
const reviewer = "reviewer"

// CameForReview reports whether a name is that of visitors by links for a review. Nothing that people see may tell when
// one of them has done something.
func CameForReview(userName string) bool { return userName == linkUser+reviewer }

// DayVisits is how many visits began on a day.
type DayVisits struct {
	Day    string // in UTC, such as 2026-01-31
	Visits int
}

// maxVisitDays bounds the days for which a link knows its visits.
const maxVisitDays = 90

// countVisit notes that a visit begins.
func (l *Link) countVisit(at time.Time) {
	day := at.UTC().Format(time.DateOnly)
	if last := len(l.Visits) - 1; last >= 0 && l.Visits[last].Day >= day { // clocks of managers differ
		l.Visits[last].Visits++
		return
	}
	l.Visits = append(l.Visits, DayVisits{Day: day, Visits: 1})
	l.Visits = l.Visits[max(0, len(l.Visits)-maxVisitDays):]
}

// VisitsBefore are the visits of the days that were over at a time: who sees the present one's number grow, knows when
// someone comes.
func (l *Link) VisitsBefore(at time.Time) (days []DayVisits) {
	today := at.UTC().Format(time.DateOnly)
	for _, d := range l.Visits {
		if d.Day < today {
			days = append(days, d)
		}
	}
	return days
}

// InReview reports whether a link for a review leads to a container's app. Such an app isn't stopped because nobody
// uses it: its visitors can't start it, and a stop would tell when they were there.
func (tx *Tx) InReview(container string, at time.Time) (bool, error) {
	links, err := tx.LinksOf(container)
	for i := range links {
		if links[i].Review && links[i].ExpiresAt.After(at) {
			return true, err
		}
	}
	return false, err
}
