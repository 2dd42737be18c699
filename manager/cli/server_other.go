//go:build !linux

package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// This binary contains no node, so it has neither a feature level nor a node's errors.
const featureLevel = 0

var stuck []error

// withPriorities has nothing to add: only Linux has the journal.
func withPriorities(stderr io.Writer, _ []string) io.Writer { return stderr }

func serverCommands() []*cobra.Command {
	return []*cobra.Command{
		needsLinux("setup", "Set up a site on this machine, or join one"),
		needsLinux("manager", "Run a manager"),
		needsLinux("agent", "Run an agent on a Docker host"),
		needsLinux("dev", "Run a single-node site on the local Docker Engine"),
		needsLinux("config", "Check and reload node settings"),
		needsLinux("health", "Check the health of a local node"),
		needsLinux("backup", "Back up the cluster state"),
		needsLinux("restore", "Restore a cluster from a backup"),
	}
}

func newClusterRecover() *cobra.Command {
	return needsLinux("recover", "Recover a cluster that has lost its quorum")
}

func newStoreRepositories() *cobra.Command {
	return needsLinux("repositories", "List the restic repository and password of each volume")
}

// needsLinux accepts any flags and arguments, so that users see the explanation rather than a syntax error.
func needsLinux(name, short string) *cobra.Command {
	return &cobra.Command{
		Use:                name,
		Short:              short + " (Linux only)",
		DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return wrongUsage(fmt.Sprintf("%q needs Linux. Run it on a Linux server or virtual machine. To use an "+
				"existing site from this computer, run: kiosc login URL", cmd.CommandPath()))
		},
	}
}
