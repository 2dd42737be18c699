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
	cmd := &cobra.Command{Use: "sync", Short: "Sync projects from an upstream site"}
	cmd.AddCommand(newSyncRun(), newSyncStatus(), newSyncSet(), newSyncRelease())
	return cmd
}

func newSyncRun() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "run", Short: "Sync with the upstream site now",
		Long: "Syncs from the upstream site now and waits about 20 seconds for the result. A longer sync continues " +
			"in the background. It exits with 1 if the sync fails.",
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
		Use: "status", Short: "Show sync status",
		Long: "Shows the upstream site, the number of synced projects and users, and the records that were " +
			"skipped.",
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
		return [][]string{{"Site mode", "SOURCE (no upstream site)"}}
	}
	by := "manually"
	if v.Enabled {
		by = "every " + v.Interval.String()
	}
	rows := [][]string{{"Site mode", "TARGET"}, {"Upstream site", orDash(strings.TrimSpace(v.Name + " " + v.URL))},
		{"Syncs", by},
		{"Synced", fmt.Sprintf("projects: %d, categories: %d, users: %d", v.Projects, v.Categories, v.Users)}}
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
		Use: "set NAME URL", Short: "Configure the upstream site",
		Long: "Sets the site to sync projects from. The secret that the upstream site issued for this site is read " +
			"from standard input and stored encrypted.",
		Example: "  kiosc sync set SODAR https://sodar.example.org < secret-file",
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
		Use: "release [PROJECT...]", Short: "Convert synced projects to local ones",
		Long: "Lets you edit and delete synced projects and categories on this site. Specify them by UUID or by " +
			"path, such as \"Lab / Mice\". If the upstream site still shares them, the next sync takes control of " +
			"them again.",
		Example: "  kiosc sync release \"Lab / Old mice\"\n  kiosc sync release --all",
		RunE: func(cmd *cobra.Command, args []string) error {
			if in.Projects = args; in.All == (len(args) > 0) {
				return wrongUsage("specify projects or --all")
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
	cmd.Flags().BoolVar(&in.All, "all", false, "release all synced projects, categories and users")
	return cmd
}

func newRemoteSite() *cobra.Command {
	cmd := &cobra.Command{Use: "remote-site", Short: "Manage target sites that sync projects from this site"}
	cmd.AddCommand(newRemoteSiteAdd(), newRemoteSiteLs(), newRemoteSiteRm(), newRemoteSiteGive(),
		newRemoteSiteProjects())
	return cmd
}

func newRemoteSiteAdd() *cobra.Command {
	var admin connection
	var in client.RemoteSiteInput
	cmd := &cobra.Command{
		Use: "add NAME URL", Short: "Add a target site and print its secret",
		Long: "Adds a target site and prints its secret to standard output. The secret can't be shown again. Use " +
			"\"kiosc remote-site give\" to grant the site access to projects.",
		Example: "  kiosc remote-site add clinic https://kiosc.clinic.example.org",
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
	cmd.Flags().StringVar(&in.Description, "description", "", "description of the site")
	cmd.Flags().BoolVar(&in.All, "all", false, "share all current and future projects, including their members")
	return cmd
}

func newRemoteSiteLs() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use:   "ls",
		Short: "List target sites",
		Long:  "Lists the sites that can sync projects from this site.",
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
		Long:  "Lists all projects with a target site's access level for each.",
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
		Long: "Removes a target site. The data that it has synced stays there. To remove its synced roles first, run " +
			"\"kiosc remote-site give\" with --level revoked, and wait for its next sync.",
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
		Long: "Sets a target site's access level for projects, specified by UUID or by path, such as \"Lab / Mice\". " +
			"Parent categories are included automatically.\n\n  read-roles  Sync the project and its members\n" +
			"  revoked     Remove the synced roles, except owners and delegates\n" +
			"  none        Don't sync the project",
		Example: "  kiosc remote-site give clinic \"Lab / Mice\" \"Lab / Rats\"\n  kiosc remote-site give clinic " +
			"--all\n" +
			"  kiosc remote-site give clinic \"Lab / Rats\" --level revoked",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			at, known := levels[level]
			if !known {
				return wrongUsage(fmt.Sprintf("invalid --level %q; use read-roles, revoked or none", level))
			}
			in := client.RemoteAccessInput{Projects: args[1:], Level: at}
			if cmd.Flags().Changed("all") {
				in.All = &all
			} else if len(in.Projects) == 0 {
				return wrongUsage("specify projects or --all")
			}
			out, err := admin.SetRemoteAccess(cmd.Context(), args[0], in)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "projects shared with %s: %d\n", plain(out.Name), out.Given)
			return nil
		},
	}
	admin.add(cmd)
	cmd.Flags().StringVar(&level, "level", "read-roles", "access level: read-roles, revoked or none")
	cmd.Flags().BoolVar(&all, "all", false, "share all current and future projects that have no level set; use "+
		"--all=false to stop")
	return cmd
}
