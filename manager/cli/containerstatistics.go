package cli

import (
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newContainerStatistics() *cobra.Command {
	var from, to string
	var asCSV bool
	cmd := overREST(&cobra.Command{
		Use: "statistics APP", Short: "Show an app's daily visits and users",
		Long: "Shows the usage statistics of an app and its published versions. Days without visits are omitted. " +
			"Anonymous visits are those through share links and to public versions.",
		Example: "  kiosc app statistics Mice/App\n  kiosc app statistics Mice/App --from 2026-01-01 --to 2026-12-31",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		ids, err := c.findContainers(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return output(cmd, c, func(w io.Writer, s client.Statistics) error {
			if asCSV {
				return client.WriteCSV(w, s.Rows())
			}
			return showStatistics(w, cmd.ErrOrStderr(), s)
		})(c.Statistics(cmd.Context(), ids[0], from, to))
	})
	cmd.Flags().StringVar(&from, "from", "", "first `DAY`, such as 2026-01-31 (default: a period of 30 days)")
	cmd.Flags().StringVar(&to, "to", "", "last `DAY` (default: today)")
	cmd.Flags().BoolVar(&asCSV, "csv", false, "print CSV for a spreadsheet")
	cmd.MarkFlagsMutuallyExclusive("json", "csv")
	return cmd
}

func showStatistics(w, log io.Writer, s client.Statistics) error {
	var rows [][]string
	visits := 0
	for _, series := range s.Series {
		visits += series.Visits
		for _, d := range series.Days {
			rows = append(rows, []string{d.Date, orDash(series.Version), strconv.Itoa(d.Visits),
				strconv.Itoa(d.AnonymousVisits), strconv.Itoa(d.Users)})
		}
	}
	fmt.Fprintf(log, "Visits from %s to %s (%s): %d\n", plain(s.From), plain(s.To), plain(s.TimeZone), visits)
	if since := orEmpty(s.CountedSince); since > s.From {
		fmt.Fprintf(log, "This site's statistics start on %s.\n", plain(since))
	}
	return table(w, "DATE | PUBLISHED VERSION | VISITS | ANONYMOUS | USERS", rows)
}
