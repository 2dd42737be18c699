package cli

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newToken() *cobra.Command {
	cmd := &cobra.Command{Use: "token", Short: "Manage API tokens"}
	var admin connection
	var user, name, scope, project string
	var life time.Duration
	create := &cobra.Command{
		Use:   "create --user NAME",
		Short: "Create an API token",
		Long: "Creates an API token for a user and prints it to standard output. It can't be shown again. Clients " +
			"send it as \"Authorization: token kiosc_…\".",
		Example: "  kiosc token create --user admin\n" +
			"  kiosc token create --user ana --name nightly --ttl 30d --scope read",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			in := client.TokenInput{Name: name, TTL: int64(life.Seconds()), Scope: scope, Project: project}
			out, err := admin.CreateUserToken(cmd.Context(), user, in)
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), out.Token)
			return nil
		},
	}
	admin.add(create)
	create.Flags().StringVar(&user, "user", "", "user who owns the token")
	create.Flags().StringVar(&name, "name", "command line", "name that describes the token's purpose")
	create.Flags().Var(duration(&life, 0), "ttl", "lifetime of the token, such as 30d; 0 for no expiry")
	create.Flags().StringVar(&scope, "scope", "all", "scope of the token: read, operate (open, start and stop apps) "+
		"or all")
	create.Flags().StringVar(&project, "project", "", "restrict the token to the project with this `UUID`")
	create.MarkFlagRequired("user")
	cmd.AddCommand(create, newTokenLs(), newTokenRm())
	return cmd
}

func newJoinToken() *cobra.Command {
	var admin connection
	var rotate bool
	var file string
	cmd := &cobra.Command{
		Use:   "join-token manager|agent",
		Short: "Print the join token for managers or agents",
		Long: "Prints the join token to standard output. Keep it secret: anyone who has it can add nodes, and a " +
			"manager has access to all data.\n\n" +
			"The token stays the same until you use --rotate, which does not affect nodes that have already joined. " +
			"With --file, the command waits up to 5 minutes for the manager, then writes the token to a file that " +
			"its owner and group can read.",
		Example:   "  kiosc join-token agent\n  kiosc join-token manager --rotate",
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		ValidArgs: []string{"manager", "agent"},
		RunE: func(cmd *cobra.Command, args []string) error {
			var out client.Secret
			ask := func() (err error) {
				out, err = admin.Client.JoinToken(cmd.Context(), args[0], client.JoinTokenInput{Rotate: rotate})
				return err
			}
			if file != "" {
				if err := retry(cmd, ask); err != nil {
					return err
				}
				return writeToken(file, out.Token)
			}
			if err := ask(); err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), out.Token)
			return nil
		},
	}
	admin.add(cmd)
	cmd.Flags().BoolVar(&rotate, "rotate", false, "create a new token and invalidate the old ones")
	cmd.Flags().StringVar(&file, "file", "", "wait for the manager, then write the token to this file")
	return cmd
}

const retryFor = 5 * time.Minute

// retry tries something until it succeeds, and says why it has to wait.
func retry(cmd *cobra.Command, try func() error) error {
	end, pause := time.Now().Add(retryFor), new(pauses)
	for last := ""; ; {
		err := try()
		if err == nil || time.Now().After(end) {
			return err
		}
		if err.Error() != last {
			last = err.Error()
			fmt.Fprintln(cmd.ErrOrStderr(), "waiting: "+last)
		}
		if pause.wait(cmd.Context()); cmd.Context().Err() != nil {
			return errEnded
		}
	}
}

// writeToken leaves the whole token or none. The group may be another service's.
func writeToken(file, token string) error {
	part := file + ".part"
	err := os.WriteFile(part, []byte(token+"\n"), 0o640)
	if err == nil {
		err = os.Rename(part, file)
	}
	if err != nil {
		return fmt.Errorf("writing the token: %w", err)
	}
	return nil
}
