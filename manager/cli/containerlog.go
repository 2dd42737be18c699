package cli

import (
	"fmt"
	"io"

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
		Use: "logs CONTAINER", Short: "Print the log of a container",
		Long: "Prints the log of a container: all of it, or the last lines. With --follow it goes on with new\n" +
			"lines, also when the container is restarted or moved, until the container is deleted or the\n" +
			"command interrupted; it begins with the last 10,000 lines at most. With --json each line is an\n" +
			"object.",
		Example: "  kiosc container logs Mice/App\n  kiosc container logs Mice/App --follow --tail 20\n" +
			"  kiosc container logs Mice/App --source docker,task --level warning",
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
	flags.BoolVarP(&follow, "follow", "f", false, "go on with new lines")
	flags.IntVarP(&last, "tail", "n", maxFollowed, "how many of the last lines to begin with")
	flags.StringVar(&source, "source", "", "only lines of these sources: docker, task, action, proxy, object")
	flags.StringVar(&level, "level", "", "only lines of this level or a graver one: debug, info, warning or error")
	flags.StringVar(&text, "text", "", "only lines that contain a text")
	cmd.MarkFlagsMutuallyExclusive("json", "follow")
	cmd.MarkFlagsMutuallyExclusive("json", "tail")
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
			fmt.Fprintln(cmd.ErrOrStderr(), "The container was deleted.")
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
