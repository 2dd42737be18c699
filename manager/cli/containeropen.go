package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"

	"github.com/spf13/cobra"

	"kiosc/cluster/notation"
	"kiosc/manager/client"
)

func newContainerOpen() *cobra.Command {
	in := client.OpenInput{Parameters: make(map[string]string)}
	wait := new(waiting)
	cmd := overREST(&cobra.Command{
		Use: "open APP [NAME=VALUE...]", Short: "Open an app, optionally with parameters",
		Long: "Assigns you an instance with these parameter values, starts it if necessary, and prints its status " +
			"and URL. If the app is at capacity, --wait keeps your place in the queue.",
		Example: "  kiosc app open Mice/Atlas dataset=GSE123 --wait",
		Args:    cobra.MinimumNArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		for _, arg := range args[1:] {
			name, value, ok := notation.Assignment(arg)
			if _, repeated := in.Parameters[name]; !ok || repeated {
				return wrongUsage(fmt.Sprintf("%q: specify each parameter once, as NAME=VALUE", arg))
			}
			in.Parameters[name] = value
		}
		ids, err := c.findContainers(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		seat, err := c.OpenApp(cmd.Context(), ids[0], in)
		switch {
		case err == nil && wait.Duration > 0:
			ctx, cancel := wait.context(cmd)
			defer cancel()
			seat, err = c.awaitSeat(ctx, ids[0], in, seat)
		case err == nil && seat.Status == client.SeatQueued:
			err = errors.New("no instance is available yet; use --wait to stay in the queue")
		}
		return output(cmd, c, func(w io.Writer, s client.Seat) error {
			url := cmp.Or(s.URL, s.Path) // an older manager sends only the path
			return table(w, "STATUS | URL", [][]string{{s.Status, url}})
		})(seat, err)
	})
	cmd.Flags().BoolVar(&in.Replace, "replace", false, "leave or restart your instance if its parameters differ")
	wait.add(cmd)
	return cmd
}

// awaitSeat repeats the request only in the queue. Afterwards, that would restart a failed instance indefinitely.
func (c *connection) awaitSeat(ctx context.Context, id string, in client.OpenInput,
	seat client.Seat) (client.Seat, error) {
	err := poll(ctx, func() (_ bool, err error) {
		var now client.Seat
		if seat.Status == client.SeatQueued {
			in.Parameters = seat.Parameters
			now, err = c.OpenApp(ctx, id, in)
		} else {
			now, err = c.Seat(ctx, id)
		}
		switch {
		case err != nil:
			return false, err
		case now.Status == client.SeatStopped:
			return true, fmt.Errorf("the app did not start: %s", cmp.Or(orEmpty(now.Reason), "check its logs"))
		case !maps.Equal(now.Parameters, seat.Parameters):
			return true, errors.New("the instance was replaced while it was starting; open the app again")
		}
		seat = now
		return seat.Status == client.SeatReady, nil
	})
	return seat, err
}
