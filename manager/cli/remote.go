package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

func newSync() *cobra.Command {
	cmd := &cobra.Command{Use: "sync", Short: "Sync with the upstream site"}
	cmd.AddCommand(newSyncRun(), newSyncStatus(), newSyncSet(), newSyncRelease())
	return cmd
}

func newSyncRun() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "run", Short: "Sync with the upstream site now",
		Long: "Has the leader take over now what the upstream site has, and waits for the end for some 20\n" +
			"seconds; a sync that takes longer goes on. The exit code is 1 where it has failed.\n\n" + reachHelp,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := admin.SyncUpstream(cmd.Context())
			if err != nil {
				return err
			}
			return showTaskRun(cmd, &admin, t)
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

func newSyncStatus() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "status", Short: "Show the status of the sync",
		Long: "Shows which site projects are taken over from, how many there are, and what could not be taken\n" +
			"over.\n\n" + reachHelp,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return output(cmd, &admin, func(w io.Writer, v client.Upstream) error {
				return table(w, "", syncRows(v))
			})(admin.Upstream(cmd.Context()))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

func syncRows(v client.Upstream) [][]string {
	if !v.Target {
		return [][]string{{"Site mode", "SOURCE: this site takes nothing over"}}
	}
	by := "only when asked to"
	if v.Enabled {
		by = "every " + v.Interval.String()
	}
	rows := [][]string{{"Site mode", "TARGET"}, {"Upstream site", orDash(strings.TrimSpace(v.Name + " " + v.URL))},
		{"Syncs", by},
		{"Taken over", fmt.Sprintf("projects: %d, categories: %d, users: %d", v.Projects, v.Categories, v.Users)}}
	if v.Task != nil && v.Task.Last != nil {
		rows = append(rows, []string{"Last sync", ago(&v.Task.Last.At, time.Now()) + ": " +
			v.Task.Last.Summary + v.Task.Last.Error})
	}
	if v.Result == nil {
		return rows
	}
	if !v.Result.ChangedAt.IsZero() {
		rows = append(rows, []string{"Last change", clock(v.Result.ChangedAt)})
	}
	for _, s := range v.Result.Skips {
		rows = append(rows, []string{"Skipped", s.Kind + " " + s.Name + ": " + s.Reason})
	}
	if more := v.Result.Skipped - len(v.Result.Skips); more > 0 {
		rows = append(rows, []string{"", fmt.Sprintf("and %d more", more)})
	}
	return rows
}

func newSyncSet() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "set NAME URL", Short: "Set the upstream site, with its secret from standard input",
		Long: "Sets which site projects are taken over from, as the admin page does. The secret that the\n" +
			"upstream site has for this one is read from standard input, and stored encrypted.\n\n" + reachHelp,
		Example: "  kiosc sync set \"SODAR of the institute\" https://sodar.example.org < secret-file",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			line, err := readSecretLine(cmd)
			if err != nil {
				return fmt.Errorf("reading the secret: %w", err)
			}
			in := client.UpstreamInput{Name: args[0], URL: args[1], Secret: line}
			_, err = admin.SetUpstream(cmd.Context(), in)
			return err
		},
	}
	admin.add(cmd)
	return cmd
}

func newSyncRelease() *cobra.Command {
	var admin connection
	var in client.ReleaseInput
	cmd := &cobra.Command{
		Use: "release [PROJECT...]", Short: "Release synced projects, to change them here",
		Long: "Makes projects and categories, named by UUID or by their titles such as \"Lab / Mice\", be\n" +
			"changed and deleted here from now on. What the upstream site still gives to this one is taken\n" +
			"over again by the next sync.\n\n" + reachHelp,
		Example: "  kiosc sync release \"Lab / Old mice\"\n  kiosc sync release --all",
		RunE: func(cmd *cobra.Command, args []string) error {
			if in.Projects = args; in.All == (len(args) > 0) {
				return wrongUsage("name projects, or give --all")
			}
			out, err := admin.ReleaseUpstream(cmd.Context(), in)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "released projects and categories: %d, users: %d\n", out.Projects.Changed,
				out.Users.Changed)
			return nil
		},
	}
	admin.add(cmd)
	cmd.Flags().BoolVar(&in.All, "all", false, "all projects, categories and users that were taken over")
	return cmd
}

func newRemoteSite() *cobra.Command {
	cmd := &cobra.Command{Use: "remote-site", Short: "Manage target sites, which sync projects from this one"}
	cmd.AddCommand(newRemoteSiteAdd(), newRemoteSiteLs(), newRemoteSiteRm(), newRemoteSiteGive(),
		newRemoteSiteProjects())
	return cmd
}

func newRemoteSiteAdd() *cobra.Command {
	var admin connection
	var in client.RemoteSiteInput
	cmd := &cobra.Command{
		Use: "add NAME URL", Short: "Add a target site and print its secret",
		Long: "Adds a site that may ask this one for projects, and prints its secret alone on standard output;\n" +
			"it can't be printed again. The site is given no project until \"kiosc remote-site give\" says\n" +
			"so.\n\n" + reachHelp,
		Example: "  kiosc remote-site add \"Kiosc of the clinic\" https://kiosc.clinic.example.org",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			in.Name, in.URL = args[0], args[1]
			out, err := admin.CreateRemoteSite(cmd.Context(), in)
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), out.Secret)
			return nil
		},
	}
	admin.add(cmd)
	cmd.Flags().StringVar(&in.Description, "description", "", "what the site is")
	cmd.Flags().BoolVar(&in.All, "all", false, "give the site all projects with their members, those of later, too")
	return cmd
}

func newRemoteSiteLs() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use:   "ls",
		Short: "List the target sites",
		Long:  "Lists the sites that may ask this one for projects.\n\n" + reachHelp,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return output(cmd, &admin, func(w io.Writer, sites []client.RemoteSite) error {
				var rows [][]string
				for _, s := range sites {
					rows = append(rows, []string{s.Name, short(s.ID), s.URL, yes(s.All), fmt.Sprint(s.Given),
						fmt.Sprint(s.Revoked), s.CreatedAt.Local().Format(time.DateOnly)})
				}
				return table(w, "NAME | ID | URL | ALL | PROJECTS | REVOKED | CREATED", rows)
			})(admin.RemoteSites(cmd.Context()))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

func newRemoteSiteProjects() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use:   "projects SITE",
		Short: "List a target site's access to projects",
		Long:  "Lists all projects, and how much of each a target site is given.\n\n" + reachHelp,
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return output(cmd, &admin, func(w io.Writer, out client.RemoteSiteDetail) error {
				var rows [][]string
				for _, p := range out.Projects {
					rows = append(rows, []string{p.FullTitle, p.ID, p.Level})
				}
				return table(w, "PROJECT | ID | LEVEL", rows)
			})(admin.RemoteSite(cmd.Context(), args[0]))
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

func newRemoteSiteRm() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{Use: "rm SITE", Short: "Remove a target site and revoke its secret",
		Long: "Removes a target site. What it has taken over stays there; to have it take roles away first,\n" +
			"give it the projects with --level revoked and wait for its next sync.\n\n" + reachHelp,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return admin.DeleteRemoteSite(cmd.Context(), args[0])
		}}
	admin.add(cmd)
	return cmd
}

// levels are those of projects as people type them.
var levels = map[string]string{"read-roles": "READ_ROLES", "revoked": "REVOKED", "none": "NONE"}

func newRemoteSiteGive() *cobra.Command {
	var admin connection
	var level string
	var all bool
	cmd := &cobra.Command{
		Use: "give SITE [PROJECT...]", Short: "Set a target site's access to projects",
		Long: "Says how much of some projects, named by UUID or by their titles such as \"Lab / Mice\", a\n" +
			"target site is given: read-roles, the project with its members; revoked, by which the site takes\n" +
			"the roles away that it has from here but for owners and delegates; or none. Categories are given\n" +
			"along with the projects in them.\n\n" + reachHelp,
		Example: "  kiosc remote-site give clinic \"Lab / Mice\" \"Lab / Rats\"\n  kiosc remote-site give clinic " +
			"--all\n" +
			"  kiosc remote-site give clinic \"Lab / Rats\" --level revoked",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			at, known := levels[level]
			if !known {
				return wrongUsage(fmt.Sprintf("--level is %q; give read-roles, revoked or none", level))
			}
			in := client.RemoteAccessInput{Projects: args[1:], Level: at}
			if cmd.Flags().Changed("all") {
				in.All = &all
			} else if len(in.Projects) == 0 {
				return wrongUsage("name projects, or give --all")
			}
			out, err := admin.SetRemoteAccess(cmd.Context(), args[0], in)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "projects that %s is given: %d\n", plain(out.Name), out.Given)
			return nil
		},
	}
	admin.add(cmd)
	cmd.Flags().StringVar(&level, "level", "read-roles", "read-roles, revoked or none")
	cmd.Flags().BoolVar(&all, "all", false, "give all projects that have no level of their own, those of later, too; "+
		"--all=false ends that")
	return cmd
}
