package cli

import (
	"fmt"
	"io"
	"strings"

	"kiosc/manager/client"

	"github.com/spf13/cobra"
)

func newDataMount() *cobra.Command {
	cmd := &cobra.Command{Use: "data-mount", Short: "Manage data mounts, by which apps have data of the institute"}
	cmd.AddCommand(newDataMountLs(), newDataMountSet(), newDataMountGive(), newDataMountTake(), newDataMountRm())
	return cmd
}

func newDataMountLs() *cobra.Command {
	return overREST(&cobra.Command{
		Use: "ls [PROJECT]", Short: "List the data mounts of the site, or of a project",
		Long: "Lists all data mounts, for administrators, or those that the containers of a project can name.",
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
	return table(w, "NAME | SOURCE | ACCESS | DOCKER HOSTS | PROJECTS | CONTAINERS", rows)
}

func showDataMount(w io.Writer, m client.DataMount) error {
	return showDataMounts(w, []client.DataMount{m})
}

func newDataMountSet() *cobra.Command {
	var in client.DataMountInput
	cmd := overREST(&cobra.Command{
		Use: "set NAME SOURCE", Short: "Define a data mount",
		Long: "Defines a data mount, in place of the one of this name, whose projects it keeps. SOURCE is a\n" +
			"directory of Docker hosts, or an NFS export. The agents of these hosts have to allow it by\n" +
			"KIOSC_DATA_SOURCES. No project has a new one until \"kiosc data-mount give\" says so.",
		Example: "  kiosc data-mount set genomes /srv/data/genomes\n  kiosc data-mount set scans " +
			"nfs.example.org:/export/scans --writable --host host-1 --host host-2\n  kiosc data-mount set images " +
			"/data/images --host 'node.labels.storage == isilon'",
		Args: cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		in.Source = args[1]
		return output(cmd, c, showDataMount)(c.SetDataMount(cmd.Context(), args[0], in))
	})
	cmd.Flags().StringVar(&in.Description, "description", "", "what the data is, for those who make containers")
	cmd.Flags().BoolVar(&in.Writable, "writable", false, "let apps change the data")
	cmd.Flags().StringArrayVar(&in.Hosts, "host", nil, "name of a Docker host that has it, or a condition that such "+
		"hosts meet; may be given several times, and all hosts have it without")
	cmd.Flags().StringVar(&in.Options, "options", "", "options of an NFS export, such as vers=4.2,hard")
	return cmd
}

func newDataMountGive() *cobra.Command {
	return dataMountGift(&cobra.Command{
		Use: "give NAME [PROJECT]", Short: "Let a project have a data mount",
		Long:    "Lets the containers of a project name a data mount, or those of all projects with --all.",
		Example: "  kiosc data-mount give genomes Mice\n  kiosc data-mount give genomes --all",
	}, false)
}

func newDataMountTake() *cobra.Command {
	return dataMountGift(&cobra.Command{
		Use: "take NAME [PROJECT]", Short: "Take a data mount from a project",
		Long: "Takes a data mount from a project, or with --all from all that it was not given to by themselves.\n" +
			"That is refused while their containers name it. With --force what runs goes on with the data\n" +
			"until it is stopped, and can't be started again.",
		Example: "  kiosc data-mount take genomes Mice --force",
	}, true)
}

// dataMountGift completes a command that gives or takes a data mount.
func dataMountGift(cmd *cobra.Command, revoke bool) *cobra.Command {
	var in client.DataMountGrant
	cmd.Args = cobra.RangeArgs(1, 2)
	cmd = overREST(cmd, func(cmd *cobra.Command, c *connection, args []string) error {
		if in.AllProjects == (len(args) == 2) {
			return wrongUsage("name a project, or give --all")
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
	cmd.Flags().BoolVar(&in.AllProjects, "all", false, "all projects, those of later, too")
	if revoke {
		cmd.Flags().BoolVar(&in.Force, "force", false, forceHelp)
	}
	return cmd
}

const forceHelp = "also while containers name it; they can't be started any more"

func newDataMountRm() *cobra.Command {
	var force bool
	cmd := overREST(&cobra.Command{
		Use: "rm NAME", Short: "Remove a data mount",
		Long: "Removes a data mount; the data stays where it is. That is refused while containers name it. With\n" +
			"--force what runs goes on with the data until it is stopped, and can't be started again.",
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		return c.DeleteDataMount(cmd.Context(), args[0], force)
	})
	cmd.Flags().BoolVar(&force, "force", false, forceHelp)
	return cmd
}
