package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/kballard/go-shellquote"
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

// isInstance distinguishes the instances of a pool from their container, which has no Docker container of its own.
func isInstance(c client.Container) bool {
	return c.ContainerID != nil && (c.Instances != string(spec.Shared) || c.Replicas > 0)
}

// volumeOffer returns a command that adds volumes for the image's VOLUME paths, or "" if none is missing.
func volumeOffer(c client.Container) string {
	if len(c.MissingVolumes) == 0 || isInstance(c) {
		return ""
	}
	s := spec.Spec{Instances: spec.Mode(c.Instances)}
	for _, name := range slices.Sorted(maps.Keys(c.Volumes)) { // the flag replaces the list
		s.Volumes = append(s.Volumes, spec.VolumeMount{Name: name, Path: c.Volumes[name]})
	}
	s.AddVolumes(c.UUID, c.MissingVolumes)
	words := []string{"kiosc", "app", "update", c.UUID}
	for _, v := range s.Volumes {
		words = append(words, "--volumes", v.Name+":"+v.Path)
	}
	return shellquote.Join(words...)
}

// warnBefore prints the warning for an action. It leaves errors to the action itself.
func (c *connection) warnBefore(cmd *cobra.Command, action client.Action, ids ...string) {
	discards := slices.Contains(discardingActions, action)
	if !discards && action != client.ActionDelete {
		return
	}
	for _, id := range ids {
		now, err := c.Container(cmd.Context(), id)
		if err == nil && action == client.ActionStop && now.LinkWarning != "" {
			fmt.Fprintf(cmd.ErrOrStderr(), "Warning: %s: %s\n", plain(now.Title), plain(now.LinkWarning))
		}
		// Deleting a container also deletes its volumes, so the warning is true only of an instance.
		if err == nil && (discards || isInstance(now)) {
			warnOfDiscard(cmd, now)
			if offer := volumeOffer(now); offer != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "To keep the image's data from now on, run:", plain(offer))
			}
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
