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

const errSilent = overdue("the manager is not responding")

func newHealth() *cobra.Command {
	cmd := &cobra.Command{
		Use: "health", Short: "Check the health of a local node",
		Long: "Checks the manager or agent on this machine, for example from a Docker health check. It exits with 0 " +
			"if the node responds (liveness). With --ready, the node must also be ready to serve (readiness).\n\n" +
			"Don't restart a node only because it isn't ready: it may be waiting for other nodes.",
	}
	cmd.AddCommand(newManagerHealth(), newAgentHealth())
	return cmd
}

func newManagerHealth() *cobra.Command {
	c := connection{ignoreLogin: true, noWait: true}
	var ready bool
	cmd := &cobra.Command{
		Use: "manager", Short: "Check the health of the local manager", Args: cobra.NoArgs,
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
		Use: "agent", Short: "Check the health of the local agent", Args: cobra.NoArgs,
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
	cmd.Flags().BoolVar(ready, "ready", false, "also fail if the node is not ready")
}
