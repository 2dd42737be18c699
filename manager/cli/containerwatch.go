package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newContainerWatch() *cobra.Command {
	return watchCommand(&cobra.Command{
		Use: "watch APP", Short: "Get notified when an app fails and recovers",
		Long: "Subscribes you to an app's failures and recoveries. You already watch the apps that you have created " +
			"or deployed. It requires \"kiosc login\" or KIOSC_TOKEN, because the admin socket has no user.",
		Example: "  kiosc app watch Mice/App",
	}, (*connection).WatchApp)
}

func newContainerUnwatch() *cobra.Command {
	return watchCommand(&cobra.Command{
		Use: "unwatch APP", Short: "Stop watching an app",
		Long:    "Unsubscribes you from an app's failures and recoveries, even if you deploy it again.",
		Example: "  kiosc app unwatch Mice/App",
	}, (*connection).UnwatchApp)
}

func watchCommand(cmd *cobra.Command, set func(*connection, context.Context, string) error) *cobra.Command {
	cmd.Args = cobra.ExactArgs(1)
	return overREST(cmd, func(cmd *cobra.Command, c *connection, args []string) error {
		ids, err := c.findContainers(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		if err := set(c, cmd.Context(), ids[0]); err != nil {
			return err
		}
		return output(cmd, c, showWatch)(c.Watching(cmd.Context(), ids[0]))
	})
}

func showWatch(w io.Writer, watch client.Watch) error {
	text := "You no longer watch this app."
	if watch.Watching {
		text = "You watch this app, and are notified when it fails and recovers."
	}
	_, err := fmt.Fprintln(w, text)
	return err
}
