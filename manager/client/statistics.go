package client

import (
	"context"
	"strconv"
)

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

// Rows returns a header and a row for each day of each series, for WriteCSV.
func (s Statistics) Rows() [][]string {
	rows := [][]string{{"Date (" + s.TimeZone + ")", "App", "Published version", "Visits", "Anonymous visits", "Users"}}
	for _, series := range s.Series {
		for _, d := range series.Days {
			rows = append(rows, []string{d.Date, series.Title, series.Version, strconv.Itoa(d.Visits),
				strconv.Itoa(d.AnonymousVisits), strconv.Itoa(d.Users)})
		}
	}
	return rows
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

// Ranking lists the site's used or unused apps and published versions in a period that ends today.
type Ranking struct {
	// From and CountedSince are as in Statistics.
	From         string  `json:"from"`
	CountedSince *string `json:"counted_since"`
	// Containers has the most visited first, or the longest unused.
	Containers []Rank `json:"containers"`
}

// Rank is an app or a published version in a Ranking.
type Rank struct {
	Container    string `json:"container"`
	Title        string `json:"title"`
	IsVersion    bool   `json:"is_version"`
	Project      string `json:"project"`
	ProjectTitle string `json:"project_title"`
	Visits       int    `json:"visits"`
	// DateAccess is the time of the last request of any kind, except those of reviewers. It is nil if there was none.
	DateAccess  *Time `json:"date_access"`
	DateCreated Time  `json:"date_created"`
}

// Ranking returns the most used or the unused apps of the last days (30 for 0), for administrators.
func (c *Client) Ranking(ctx context.Context, days int, unused bool) (Ranking, error) {
	return call[Ranking](ctx, c, get("/containers/api/site-statistics").param("days", days).param("unused", unused))
}
