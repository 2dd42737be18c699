//go:build linux

package cli

import (
	"context"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"kiosc/agent"
	"kiosc/manager/client"
	"kiosc/manager/settings"
)

// healthTimeout bounds a health check. Docker and others wait for 30 seconds by default.
const healthTimeout = 10 * time.Second

const errSilent = overdue("the manager does not answer")

func newHealth() *cobra.Command {
	cmd := &cobra.Command{
		Use: "health", Short: "Tell whether a node on this machine is alive",
		Long: "Asks a manager or agent, for health checks of Docker and others. The exit code is 0 where it\n" +
			"answers, with --ready only where it can do its work, too. Don't restart a node because it isn't\n" +
			"ready: it may be waiting for others.",
	}
	cmd.AddCommand(newManagerHealth(), newAgentHealth())
	return cmd
}

func newManagerHealth() *cobra.Command {
	c := connection{ignoreLogin: true}
	var ready bool
	cmd := &cobra.Command{
		Use: "manager", Short: "Tell whether the manager is alive", Args: cobra.NoArgs,
		Example: "  kiosc health manager\n  kiosc health manager --ready",
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeoutCause(cmd.Context(), healthTimeout, errSilent)
			defer cancel()
			var err error
			if ready {
				err = c.Ready(ctx, false)
			} else {
				err = c.Health(ctx)
			}
			if client.HasStatus(err, http.StatusServiceUnavailable) {
				return notReady(err.Error())
			}
			return err
		},
	}
	c.add(cmd)
	addReady(cmd, &ready)
	return cmd
}

func newAgentHealth() *cobra.Command {
	v := settings.New(settings.Agent)
	var ready bool
	cmd := &cobra.Command{
		Use: "agent", Short: "Tell whether the agent is alive", Args: cobra.NoArgs,
		Example: "  kiosc health agent\n  kiosc health agent --ready",
		RunE: func(cmd *cobra.Command, _ []string) error {
			unready, err := agent.Health(cmd.Context(), v.DataDir)
			if err == nil && ready && unready != "" {
				return notReady(unready)
			}
			return err
		},
	}
	uses(cmd, v, "KIOSC_DATA_DIR")
	addReady(cmd, &ready)
	return cmd
}

func addReady(cmd *cobra.Command, ready *bool) {
	cmd.Flags().BoolVar(ready, "ready", false, "fail also where the node can't do its work at the moment")
}
