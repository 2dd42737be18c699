package cli

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"kiosc/cluster/spec"
	"kiosc/manager/client"
)

// The warnings about discarded files go to standard error and never prompt, so scripts are unaffected.

// discardingActions end a Docker container. The next start replaces it.
var discardingActions = []client.Action{client.ActionStop, client.ActionRestart, client.ActionUpdateImage}

// warnOfDiscard prints which files a running app is about to lose.
func warnOfDiscard(cmd *cobra.Command, c client.Container) {
	if c.StorageWarning != nil && (c.State == "running" || c.State == "paused") {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: %s: %s\n", plain(c.Title), plain(*c.StorageWarning))
	}
}

// warnBefore prints the warning for an action. It leaves errors to the action itself.
func (c *connection) warnBefore(cmd *cobra.Command, action client.Action, ids ...string) {
	discards := slices.Contains(discardingActions, action)
	if !discards && action != client.ActionDelete {
		return
	}
	for _, id := range ids {
		now, err := c.Container(cmd.Context(), id)
		// Deleting a container also deletes its volumes, so the warning is true only of a visitor's instance.
		if err == nil && (discards || now.ContainerID != nil && now.Instances != string(spec.Shared)) {
			warnOfDiscard(cmd, now)
		}
	}
}

// warnOfBulkDiscard is the warning of commands that stop or move many apps.
func warnOfBulkDiscard(cmd *cobra.Command, _ []string) {
	fmt.Fprintln(cmd.ErrOrStderr(), "Warning: files saved outside volumes are discarded when an app stops or moves.")
}

// mayRestart reports whether an update sets a field that needs a restart.
func mayRestart(in client.SpecInput) bool {
	encoded, _ := json.Marshal(in) // the request reports any error
	set := jsonFields(encoded)
	return slices.ContainsFunc(spec.Fields, func(f spec.Field) bool { return !f.Live && set[f.Name] != nil })
}
