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
		Short: "Make an API token and print it",
		Long: "Makes an API token for a user and prints it alone on standard output. It can't be printed again.\n" +
			"Clients send it as \"Authorization: token kiosc_…\".\n\n" + reachHelp,
		Example: "  kiosc token create --user admin\n  kiosc token create --user ana --name nightly --ttl 720h " +
			"--data-dir /var/lib/kiosc",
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
	create.Flags().StringVar(&user, "user", "", "name of the user whom the token stands for")
	create.Flags().StringVar(&name, "name", "command line", "what the token is for")
	create.Flags().Var(duration(&life, 0), "ttl", "how long the token is valid, such as 720h; 0 for ever")
	create.Flags().StringVar(&scope, "scope", "all", "what the token may do of what the user may: "+
		"read, operate (open apps, start and stop) or all")
	create.Flags().StringVar(&project, "project", "", "UUID of the only project that the token is for")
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
		Short: "Print the token with which managers or agents join",
		Long: "Prints the join token for managers or for agents alone on standard output. Whoever has it can\n" +
			"add nodes; a manager sees everything. It is the same one each time. --rotate makes a new one,\n" +
			"and ends those before; nodes that have joined stay. With --file the token goes into a file that\n" +
			"the user and the group can read. The command then waits up to five minutes for the manager to\n" +
			"answer, for scripts that start both.\n\n" + reachHelp,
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
	cmd.Flags().BoolVar(&rotate, "rotate", false, "make a new token, which ends those before")
	cmd.Flags().StringVar(&file, "file", "", "file to write the token to, once the manager answers")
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
