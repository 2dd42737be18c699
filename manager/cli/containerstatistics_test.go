package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestAppStatistics_PrintsCSV(t *testing.T) {
	const app = "0b4cb5d2-6f0e-4d4f-9d6e-0f0a3c1b7a55"
	f := newFake(t)
	days := []client.StatisticsDay{{Date: "2026-01-31", Visits: 3, AnonymousVisits: 1, Users: 2}}
	f.answer("GET /containers/api/statistics/"+app,
		client.Statistics{TimeZone: "CET", Series: []client.StatisticsSeries{{Title: "=A, B", Days: days}}})

	stdout, _ := f.ok("app", "statistics", app, "--csv")
	require.Equal(t, "\ufeffDate (CET),App,Published version,Visits,Anonymous visits,Users\n"+
		"2026-01-31,\"'=A, B\",,3,1,2\n", stdout)
	_, _, code := f.run("app", "statistics", app, "--csv", "--json")
	require.NotZero(t, code)
}
