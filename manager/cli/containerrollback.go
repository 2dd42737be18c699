package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/cluster/notation"
	"kiosc/manager/client"
)

func newContainerRollback() *cobra.Command {
	var in client.RollbackInput
	var secretsFile string
	wait := new(waiting)
	cmd := overREST(&cobra.Command{
		Use: "rollback APP [REVISION]", Short: "Restore the code, settings and image of an earlier revision",
		Long: "Restores a revision, by default the previous one, and shows the app. A running or failed\n" +
			"app restarts if necessary. With --wait, the command fails if that restart fails.\n" +
			"The image stays pinned until \"kiosc app update-image\". Volumes and secret values are not\n" +
			"rolled back, and secrets that the revision does not use are deleted.",
		Example: "  kiosc app rollback Mice/App --wait\n" +
			"  kiosc app rollback Mice/App 3 --secrets-from secrets.json",
		Args: cobra.RangeArgs(1, 2),
	}, func(cmd *cobra.Command, c *connection, args []string) (err error) {
		if len(args) == 2 {
			if in.Revision, err = strconv.ParseUint(args[1], 10, 63); err != nil || in.Revision == 0 {
				return wrongUsage(fmt.Sprintf("%q is not a revision number; see \"kiosc app history\"", args[1]))
			}
		}
		if in.Secrets, err = readSecrets(cmd, secretsFile); err != nil {
			return err
		}
		return output(cmd, c, showContainer)(c.rollback(cmd, args[0], in, wait))
	})
	cmd.Flags().StringVar(&secretsFile, "secrets-from", "",
		"read secret values from a JSON object in this `file`, or - for standard input")
	cmd.Flags().Uint64Var(&in.CurrentRevision, "current-revision", 0, "fail unless the app is at this revision")
	wait.add(cmd)
	return cmd
}

func readSecrets(cmd *cobra.Command, file string) (secrets map[string]string, err error) {
	if file == "" {
		return nil, nil
	}
	text, err := readText(cmd, file)
	if err != nil {
		return nil, fmt.Errorf("reading the secrets: %w", err)
	}
	// The decoder's error could quote a secret.
	if err := json.Unmarshal(text, &secrets); err != nil || !human.ValidJSONText(text) {
		return nil, wrongUsage(`--secrets-from needs a JSON object in UTF-8, such as {"API_KEY": "value"}` +
			notation.JSONHint(text, err))
	}
	return secrets, nil
}

func (c *connection) rollback(cmd *cobra.Command, name string, in client.RollbackInput,
	wait *waiting) (now client.Container, err error) {
	ids, err := c.findContainers(cmd.Context(), name)
	if err != nil {
		return now, err
	}
	c.warnBefore(cmd, client.ActionRestart, ids[0])
	now, err = c.RollbackContainer(cmd.Context(), ids[0], in)
	var refused *client.Error
	if errors.As(err, &refused) && refused.Fields["secrets"] != nil && in.Secrets == nil {
		return now, fmt.Errorf("%w\nUse --secrets-from to supply secret values", err)
	}
	if err != nil {
		return now, err
	}
	if now.PinnedImage == nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning: no image was recorded for this revision, so only its settings were "+
			"restored. Its tag may now refer to a different image.")
	}
	if wait.Duration == 0 {
		return now, nil
	}
	return c.awaitRollout(cmd, now, wait)
}
