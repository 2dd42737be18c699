// Package cli is the command line: it reads flags and environment, starts nodes, and talks to running ones.
//
// It owns what people and scripts see of kiosc in a terminal, and nothing else. What is for machines goes to standard
// output, everything else to standard error. The exit codes are those of exit.go.
//
// Commands that use the REST API also build for macOS and Windows. Only files restricted to Linux may import server
// packages.
package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"kiosc/manager/settings"
)

// The program is built with these: its version, the whole id of its commit, and when that was made, in RFC 3339. Commit
// and Date are empty where the source code lay in no repository.
var (
	Version = "dev"
	Commit  string
	Date    string
)

// Main runs one command for this process and returns the exit code.
func Main(args []string) int { return run(args, os.Environ(), os.Stdin, os.Stdout, os.Stderr) }

// run runs one command. The environment has lines of the form NAME=VALUE.
func run(args, environment []string, stdin io.Reader, stdout, stderr io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	root := newRoot(args...)
	root.SetArgs(args)
	root.SetIn(stdin)
	stdout, stderr = textWriter{stdout}, textWriter{withPriorities(stderr, environment)}
	root.SetOut(stdout)
	root.SetErr(stderr)
	rejectUnknownCommands(root)
	begun := false
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		err := errors.Join(cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups())
		begun = err == nil
		return err
	}
	err := root.ExecuteContext(context.WithValue(ctx, environmentKey{}, environment))
	if err == nil {
		return 0
	}
	fmt.Fprintln(stderr, "kiosc: "+err.Error()+dashHint(args))
	if !begun {
		return exitUsage
	}
	return exitCode(err)
}

// environmentKey is of the environment in the context of a command.
type environmentKey struct{}

// environ are the variables that a command was given.
func environ(cmd *cobra.Command) []string {
	environment, _ := cmd.Context().Value(environmentKey{}).([]string)
	return environment
}

// newRoot builds the commands. If args begin with a command, it skips the later groups, which take longest to build.
func newRoot(args ...string) *cobra.Command {
	root := &cobra.Command{
		Use:   "kiosc",
		Short: "Run Docker web apps for the members of a project",
		Long: "Kiosc runs web apps from Docker images on your own hosts, and serves them to project members behind " +
			"one login.\n\n" +
			"To use an existing site, run \"kiosc login URL\". To try Kiosc on this machine, run \"kiosc dev\". For " +
			"examples and exit codes, see docs/cli.md or /manual/cli on your site.",
		SilenceUsage:      true,
		SilenceErrors:     true,
		ValidArgsFunction: completeAliases,
	}
	addCommands(root, userGroup, newLogin(), newLogout(), newWhoami(), newDeploy(), newLogs(), newProject(),
		newMember(), newContainer(), newTemplate(), newFile(), newLink(), newRegistry(), newImage(), newVolume(),
		newOperation(), newNotice())
	selected := func(cmd *cobra.Command) bool {
		return len(args) > 0 && (cmd.Name() == args[0] || cmd.HasAlias(args[0]))
	}
	if !slices.ContainsFunc(root.Commands(), selected) {
		addCommands(root, adminGroup, newUser(), newToken(), newQuota(), newAudit(), newImageAllowList(),
			newDataMount(), newSettings(), newAnnouncement(), newSync(), newRemoteSite(), newCluster(), newManagerSet(),
			newNode(), newDocker(), newTask(), newStore(), newJoinToken(), newDoctor())
	}
	if !slices.ContainsFunc(root.Commands(), selected) {
		addCommands(root, serverGroup, append(serverCommands(), newImport(), newDebug(), newDemo(), newStatic())...)
	}
	addCommands(root, otherGroup, newVersion())
	addQuiet(root)
	root.SetHelpCommandGroupID(otherGroup.ID)
	root.SetCompletionCommandGroupID(otherGroup.ID)
	root.SetHelpFunc(printHelp)
	return root
}

// uses has a command read settings before it runs: those of its program, or only those that are named.
func uses(cmd *cobra.Command, v *settings.Values, variables ...string) {
	v.Use(cmd.Flags(), variables...)
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error { return readSettings(cmd, v, environ(cmd)) }
}

// readSettings reads v and prints warnings, as log records if standard error is a JSON log.
func readSettings(cmd *cobra.Command, v *settings.Values, environment []string) error {
	err := v.Read(environment)
	warnings := v.Warnings
	for _, name := range settings.Ignored(environment) {
		warnings = append(warnings, name+" is not a setting and is ignored; see docs/settings.md")
	}
	for _, warning := range warnings {
		if v.LogFormat == settings.LogJSON {
			slog.New(slog.NewJSONHandler(cmd.ErrOrStderr(), nil)).Warn(warning)
		} else {
			fmt.Fprintln(cmd.ErrOrStderr(), "WARNING: "+plain(warning))
		}
	}
	return err
}

func newVersion() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "version", Short: "Print the version", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !asJSON {
				fmt.Fprintln(cmd.OutOrStdout(), "kiosc "+version())
				return nil
			}
			return json.NewEncoder(cmd.OutOrStdout()).Encode(struct {
				Version      string `json:"version"`
				Commit       string `json:"commit,omitempty"`
				Date         string `json:"date,omitempty"`
				Go           string `json:"go"`
				Platform     string `json:"platform"`
				FeatureLevel int    `json:"feature_level,omitempty"`
			}{Version, Commit, Date, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH, featureLevel})
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the version and build details as JSON")
	groupFlags(cmd, outputFlags, "json")
	return cmd
}

// version is for people, and has the commit where that is known.
func version() string {
	if Commit == "" {
		return Version
	}
	day, _, _ := strings.Cut(Date, "T")
	return fmt.Sprintf("%s (commit %.12s of %s)", Version, Commit, day)
}
