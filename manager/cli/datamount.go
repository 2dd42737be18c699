package cli

import (
	"fmt"
	"io"
	"strings"

	"kiosc/manager/client"

	"github.com/spf13/cobra"
)

func newDataMount() *cobra.Command {
	cmd := &cobra.Command{Use: "data-mount", Short: "Manage data mounts (host directories and NFS exports)"}
	cmd.AddCommand(newDataMountLs(), newDataMountSet(), newDataMountGive(), newDataMountTake(), newDataMountRm())
	return cmd
}

func newDataMountLs() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "ls [PROJECT]", Short: "List data mounts",
		Long: "Lists the data mounts that are available to a project. Without PROJECT, it lists all data mounts " +
			"(administrators only).",
		Args: cobra.MaximumNArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		if len(args) == 0 {
			return output(cmd, c, showDataMounts)(c.DataMounts(cmd.Context()))
		}
		p, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return output(cmd, c, showOfferedData)(c.ProjectDataMounts(cmd.Context(), p.UUID))
	})
}

func showOfferedData(w io.Writer, all []client.ProjectDataMount) error {
	var rows [][]string
	for _, m := range all {
		rows = append(rows, []string{m.Name, access(m.Writable), m.Description})
	}
	return table(w, "NAME | ACCESS | DESCRIPTION", rows)
}

func access(writable bool) string {
	if writable {
		return "read and write"
	}
	return "read only"
}

func showDataMounts(w io.Writer, all []client.DataMount) error {
	var rows [][]string
	for _, m := range all {
		projects := fmt.Sprint(len(m.Projects))
		if m.AllProjects {
			projects = "all"
		}
		rows = append(rows, []string{m.Name, m.Source, access(m.Writable), orDash(strings.Join(m.Nodes, ",")), projects,
			fmt.Sprint(len(m.Containers))})
	}
	return table(w, "NAME | SOURCE | ACCESS | DOCKER HOSTS | PROJECTS | APPS", rows)
}

func showDataMount(w io.Writer, m client.DataMount) error {
	return showDataMounts(w, []client.DataMount{m})
}

func newDataMountSet() *cobra.Command {
	var in client.DataMountInput
	cmd := overREST(&cobra.Command{
		Use: "set NAME SOURCE", Short: "Create or update a data mount",
		Long: "Creates a data mount, or replaces the one with this name and keeps its project access. SOURCE is a " +
			"directory on the Docker hosts or an NFS export, and their agents must allow it in KIOSC_DATA_SOURCES. " +
			"Use \"kiosc data-mount give\" to grant projects access.",
		Example: "  kiosc data-mount set genomes /srv/data/genomes\n  kiosc data-mount set scans " +
			"nfs.example.org:/export/scans --writable --host host-1 --host host-2\n  kiosc data-mount set images " +
			"/data/images --host 'node.labels.storage == isilon'",
		Args: cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		in.Source = args[1]
		return output(cmd, c, showDataMount)(c.SetDataMount(cmd.Context(), args[0], in))
	})
	cmd.Flags().StringVar(&in.Description, "description", "", "description shown to users who create apps")
	cmd.Flags().BoolVar(&in.Writable, "writable", false, "allow apps to write to the data")
	cmd.Flags().StringArrayVar(&in.Hosts, "host", nil, "Docker host that has the data, by name or placement "+
		"constraint (repeatable; default all hosts)")
	cmd.Flags().StringVar(&in.Options, "options", "", "NFS mount options, such as vers=4.2,hard")
	return cmd
}

func newDataMountGive() *cobra.Command {
	return dataMountGift(&cobra.Command{
		Use: "give NAME [PROJECT]", Short: "Grant a project access to a data mount",
		Long:    "Lets a project's apps use a data mount. With --all, every project can use it.",
		Example: "  kiosc data-mount give genomes Mice\n  kiosc data-mount give genomes --all",
	}, false)
}

func newDataMountTake() *cobra.Command {
	return dataMountGift(&cobra.Command{
		Use: "take NAME [PROJECT]", Short: "Revoke a project's access to a data mount",
		Long: "Revokes a project's access to a data mount. --all revokes site-wide access, but keeps grants to " +
			"individual projects.\n\n" +
			"The command fails if affected apps use the mount. With --force, running apps keep the data " +
			"until they stop, and can't be started again.",
		Example: "  kiosc data-mount take genomes Mice --force",
	}, true)
}

// dataMountGift completes a command that gives or takes a data mount.
func dataMountGift(cmd *cobra.Command, revoke bool) *cobra.Command {
	var in client.DataMountGrant
	cmd.Args = cobra.RangeArgs(1, 2)
	cmd = overREST(cmd, func(cmd *cobra.Command, c *connection, args []string) error {
		if in.AllProjects == (len(args) == 2) {
			return wrongUsage("specify either a project or --all")
		}
		if len(args) == 2 {
			p, err := c.findProject(cmd.Context(), args[1])
			if err != nil {
				return err
			}
			in.Project = p.UUID
		}
		change := c.GrantDataMount
		if revoke {
			change = c.RevokeDataMount
		}
		return output(cmd, c, showDataMount)(change(cmd.Context(), args[0], in))
	})
	cmd.Flags().BoolVar(&in.AllProjects, "all", false, "apply to all projects, including future ones")
	if revoke {
		cmd.Flags().BoolVar(&in.Force, "force", false, forceHelp)
	}
	return cmd
}

const forceHelp = "proceed even if apps use the mount; they can't be started afterward"

func newDataMountRm() *cobra.Command {
	var force bool
	cmd := overREST(&cobra.Command{
		Use: "rm NAME", Short: "Remove a data mount",
		Long: "Removes a data mount without deleting its data. The command fails if apps use the mount. With " +
			"--force, running apps keep the data until they stop, and can't be started again.",
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		return c.DeleteDataMount(cmd.Context(), args[0], force)
	})
	cmd.Flags().BoolVar(&force, "force", false, forceHelp)
	return cmd
}
