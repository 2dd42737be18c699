package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

// maxFollowed is how many lines there are before those that are followed; the API gives no more at once.
const maxFollowed = 10_000

func newContainerLogs() *cobra.Command {
	var follow bool
	var last int
	var source, level, text string
	cmd := overREST(&cobra.Command{
		Use: "logs APP", Short: "Print an app's logs",
		Long: "Prints an app's logs. With --follow, it starts with up to 10,000 recent lines and keeps " +
			"streaming across restarts and moves, until the app is deleted or you press Ctrl-C. With --json, " +
			"each line is a JSON object.",
		Example: "  kiosc app logs Mice/App\n  kiosc app logs Mice/App --follow --tail 20\n" +
			"  kiosc app logs Mice/App --source docker,task --level warning",
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		ids, err := c.findContainers(cmd.Context(), args...)
		if err != nil {
			return err
		}
		filter := client.LogFilter{Source: source, Level: level, Text: text}
		if !follow && !cmd.Flags().Changed("tail") {
			return c.downloadLog(cmd, ids[0], filter)
		}
		return c.printLog(cmd, ids[0], filter, last, follow)
	})
	flags := cmd.Flags()
	flags.BoolVarP(&follow, "follow", "f", false, "stream new lines")
	flags.IntVarP(&last, "tail", "n", maxFollowed, "show only this many recent lines")
	flags.StringVar(&source, "source", "", "filter by comma-separated sources: docker, task, action, proxy, object")
	flags.StringVar(&level, "level", "", "minimum level: debug, info, warning or error")
	flags.StringVar(&text, "text", "", "show only lines that contain this text")
	cmd.MarkFlagsMutuallyExclusive("json", "follow")
	cmd.MarkFlagsMutuallyExclusive("json", "tail")
	return cmd
}

// newLogs is "kiosc app logs" at the top level.
func newLogs() *cobra.Command {
	cmd := newContainerLogs()
	cmd.Long += "\n\nThis is a shortcut for \"kiosc app logs\"."
	cmd.Example = strings.ReplaceAll(cmd.Example, "kiosc app logs", "kiosc logs")
	return cmd
}

// downloadLog prints the whole log.
func (c *connection) downloadLog(cmd *cobra.Command, id string, filter client.LogFilter) error {
	format := client.LogText
	if c.asJSON {
		format = client.LogJSONLines
	}
	log, err := c.DownloadLog(cmd.Context(), id, filter, format)
	if err != nil {
		return err
	}
	defer log.Close()
	return copyText(cmd.OutOrStdout(), log)
}

// printLog prints the last lines, and with follow those that come after them.
func (c *connection) printLog(cmd *cobra.Command, id string, filter client.LogFilter, last int, follow bool) error {
	write := func(page client.LogPage, err error) (next uint64, _ error) {
		if err != nil {
			return 0, err
		}
		return page.Next, printLines(cmd.OutOrStdout(), page.Lines)
	}
	place, err := write(c.LogTail(cmd.Context(), id, filter, last))
	if err != nil || !follow {
		return err
	}
	pause := new(pauses)
	for away := false; ; {
		next, err := write(c.LogAfter(cmd.Context(), id, filter, place))
		switch {
		case cmd.Context().Err() != nil:
			return nil // as people end it
		case client.IsNotFound(err):
			fmt.Fprintln(cmd.ErrOrStderr(), "The app was deleted.")
			return nil
		case err != nil && !client.IsTemporary(err):
			return err
		case err != nil && !away:
			fmt.Fprintln(cmd.ErrOrStderr(), "waiting: "+err.Error())
		}
		away = err != nil
		if err == nil && next != place {
			place = next
			continue
		}
		pause.wait(cmd.Context())
	}
}

func printLines(w io.Writer, lines []string) error {
	for _, line := range lines {
		if _, err := fmt.Fprintln(w, line); err != nil {
			return fmt.Errorf("writing the log: %w", err)
		}
	}
	return nil
}
