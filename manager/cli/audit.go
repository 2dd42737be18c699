package cli

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newAudit() *cobra.Command {
	cmd := &cobra.Command{Use: "audit", Short: "Export and verify the timeline (audit log)"}
	cmd.AddCommand(newAuditVerify(), newAuditExport())
	return cmd
}

func newAuditVerify() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{Use: "verify", Short: "Verify the integrity of the timeline",
		Long: "Verifies the hash chain of one manager's timeline and prints the number of events. It fails if an " +
			"event was altered or removed.", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			out, err := admin.VerifyTimeline(cmd.Context())
			if err != nil {
				return err
			}
			if out.Fault != "" {
				return fmt.Errorf("verification failed after %d valid events: %s", out.Events, out.Fault)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%d events verified\n", out.Events)
			return nil
		}}
	admin.add(cmd)
	return cmd
}

// maxEventLine is more than any event has.
const maxEventLine = 4 << 20

func newAuditExport() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{Use: "export", Short: "Export the timeline as JSON Lines",
		Long: "Prints all timeline events, oldest first, as one JSON object per line. Each includes the hash of the " +
			"previous event. The command fails if the export is incomplete.",
		Example: "  kiosc audit export >timeline.jsonl", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			body, err := admin.ExportTimeline(cmd.Context())
			if err != nil {
				return err
			}
			defer body.Close()
			return copyLines(cmd.OutOrStdout(), body)
		}}
	admin.add(cmd)
	return cmd
}

func copyLines(to io.Writer, from io.Reader) error {
	lines := bufio.NewScanner(from)
	lines.Buffer(make([]byte, 64<<10), maxEventLine)
	for lines.Scan() {
		if bytes.Equal(lines.Bytes(), []byte(client.ExportEnd)) {
			return nil
		}
		if _, err := fmt.Fprintf(to, "%s\n", lines.Bytes()); err != nil {
			return fmt.Errorf("writing the export: %w", err)
		}
	}
	return errors.Join(errors.New("the export is incomplete; run the command again"), lines.Err())
}

func newTokenLs() *cobra.Command {
	var admin connection
	var user string
	cmd := &cobra.Command{Use: "ls --user NAME", Short: "List a user's API tokens", Long: "Lists a user's API " +
		"tokens, without their secret values.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return output(cmd, &admin, func(w io.Writer, tokens []client.Token) error {
				var rows [][]string
				for _, t := range tokens {
					rows = append(rows, []string{t.ID, t.Name, t.Scope, t.Project,
						t.CreatedAt.Local().Format(time.DateOnly), day(t.ExpiresAt), day(t.UsedAt)})
				}
				return table(w, "ID | NAME | SCOPE | PROJECT | CREATED | EXPIRES | LAST USED", rows)
			})(admin.UserTokens(cmd.Context(), user))
		}}
	admin.add(cmd)
	cmd.Flags().StringVar(&user, "user", "", "user who owns the tokens")
	addJSON(cmd, &admin.asJSON)
	cmd.MarkFlagRequired("user")
	return cmd
}

func day(t *time.Time) string {
	if t == nil {
		return "never"
	}
	return t.Local().Format(time.DateOnly)
}

func newTokenRm() *cobra.Command {
	var admin connection
	var user string
	cmd := &cobra.Command{Use: "rm ID --user NAME", Short: "Revoke an API token", Long: "Revokes a user's API token. " +
		"Clients that use it lose access immediately.",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return admin.DeleteUserToken(cmd.Context(), user, args[0])
		}}
	admin.add(cmd)
	cmd.Flags().StringVar(&user, "user", "", "user who owns the tokens")
	cmd.MarkFlagRequired("user")
	return cmd
}
