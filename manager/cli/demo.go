package cli

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"kiosc/cluster/backoff"
	"kiosc/manager/cli/demo"
)

// newDemo is what runs in the demo container; it is of no use outside one.
func newDemo() *cobra.Command {
	var lines, flood int
	var every, late time.Duration
	var fail bool
	cmd := &cobra.Command{
		Use: "demo", Hidden: true, Args: cobra.NoArgs, Short: "Serve the demo app",
		RunE: func(cmd *cobra.Command, _ []string) error {
			port := os.Getenv("CONTAINER_PORT")
			if port == "" {
				port = "8080"
			}
			out := bufio.NewWriter(rawOutput(cmd))
			for i := range lines {
				fmt.Fprintf(out, "line %d\n", i+1)
			}
			if err := out.Flush(); err != nil {
				return fmt.Errorf("printing lines: %w", err)
			}
			if fail {
				return errors.New("exiting immediately because of --fail")
			}
			if backoff.Sleep(cmd.Context(), late) != nil {
				return nil
			}
			fmt.Fprintln(cmd.OutOrStdout(), "demo: serving on port "+port)
			if every > 0 {
				go demo.Tick(cmd.Context(), rawOutput(cmd), every)
			}
			if flood > 0 {
				go demo.Flood(cmd.Context(), rawOutput(cmd), flood)
			}
			return demo.Serve(cmd.Context(), ":"+port, rawOutput(cmd))
		},
	}
	cmd.Flags().IntVar(&lines, "lines", 0, "print this many numbered lines at startup")
	cmd.Flags().IntVar(&flood, "flood", 0, "print this many MB of numbered lines per second")
	cmd.Flags().Var(duration(&every, 0), "every", "print a numbered line at this interval")
	cmd.Flags().Var(duration(&late, 0), "late", "delay before listening, to simulate a slow start")
	cmd.Flags().BoolVar(&fail, "fail", false, "exit immediately with an error")
	return cmd
}
