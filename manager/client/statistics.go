package client

import "context"

// Statistics are the usage statistics of an app and its published versions, or of one published version.
type Statistics struct {
	// From and To are the first and the last day of the period, such as 2026-01-31, in the site's TimeZone.
	From     string `json:"from"`
	To       string `json:"to"`
	TimeZone string `json:"time_zone"`
	// CountedSince is the first day that the site's statistics cover. It is nil if no visit was ever counted.
	CountedSince *string `json:"counted_since"`
	// Series starts with the requested app or published version.
	Series []StatisticsSeries `json:"series"`
}

// StatisticsSeries has the visits to one app or one published version.
type StatisticsSeries struct {
	Container string `json:"container"`
	Title     string `json:"title"`
	// Version is the name of a published version, and empty for an app.
	Version   string `json:"version"`
	Withdrawn bool   `json:"withdrawn"`
	// Visits and AnonymousVisits are the sums of Days.
	Visits          int `json:"visits"`
	AnonymousVisits int `json:"anonymous_visits"`
	// PeakUsers is the highest number of users on one day. The number of distinct users in the period is unknown.
	PeakUsers int `json:"peak_users"`
	// Days has only the days with visits, oldest first.
	Days []StatisticsDay `json:"days"`
}

// StatisticsDay has the counts of one day.
type StatisticsDay struct {
	Date string `json:"date"`
	// Visits includes AnonymousVisits, which are those through share links and to public versions.
	Visits          int `json:"visits"`
	AnonymousVisits int `json:"anonymous_visits"`
	// Users counts distinct accounts.
	Users int `json:"users"`
}

// Statistics returns usage statistics. By default, the period ends today and has 30 days.
func (c *Client) Statistics(ctx context.Context, container, from, to string) (Statistics, error) {
	return call[Statistics](ctx, c,
		get("/containers/api/statistics/{container}", container).param("from", from).param("to", to))
}
