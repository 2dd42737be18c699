package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/manager/client"
)

func newContainerPublish() *cobra.Command {
	var in client.PublishInput
	var dryRun bool
	cmd := overREST(&cobra.Command{
		Use: "publish APP NAME", Short: "Publish a revision as a version at a permanent URL",
		Long: "Freezes a revision with its image, code, small files and shared volumes, and prints the version's URL " +
			"as the last line. The version starts on demand, and later changes to the app do not affect it. The " +
			"revision must have run successfully. Copying can take minutes; Ctrl-C cancels it, and nothing is " +
			"published. If the connection is lost, publishing continues.",
		Example: "  kiosc app publish Mice/App v1 --dry-run\n  kiosc app publish Mice/App v1 --revision 3",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		if cmd.Flags().Changed("revision") && in.Revision == 0 {
			return wrongUsage("0 is not a revision number; see \"kiosc app history\"")
		}
		ids, err := c.findContainers(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		if in.Name = args[1]; dryRun {
			return output(cmd, c, showVersionPlan)(c.PlanVersion(cmd.Context(), ids[0], in))
		}
		return output(cmd, c, showVersion)(c.publish(cmd, ids[0], in))
	})
	cmd.Flags().Uint64Var(&in.Revision, "revision", 0, "publish this revision instead of the current one")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only list what would and would not be frozen")
	return cmd
}

// cancelPatience is how long an interrupted command waits for the outcome of publishing.
const cancelPatience = 30 * time.Second

// publish publishes a version. After a signal it cancels the operation, and keeps reading to learn the outcome.
func (c *connection) publish(cmd *cobra.Command, app string, in client.PublishInput) (client.PublishedVersion, error) {
	signaled := cmd.Context()
	if signaled.Err() != nil {
		return client.PublishedVersion{}, errEnded
	}
	ctx, disconnect := context.WithCancel(context.WithoutCancel(signaled))
	defer disconnect()
	defer context.AfterFunc(signaled, func() { time.AfterFunc(cancelPatience, disconnect) })()
	show := publishProgress(cmd.ErrOrStderr())
	var operation string
	var canceling bool
	v, err := c.Publish(ctx, app, in, func(e client.PublishEvent) {
		switch operation = e.Operation; {
		case signaled.Err() == nil:
			show(e)
		case operation == "": // a manager without operations cancels on a disconnect
			disconnect()
		case !canceling:
			_, err := c.CancelOperation(ctx, operation)
			canceling = err == nil // otherwise, the next event repeats the request or has the outcome
		}
	})
	switch {
	case err == nil && signaled.Err() != nil:
		printWarning(cmd, "It was too late to cancel. The version has been published.")
	case err == nil || errors.As(err, new(*client.Error)):
	case operation != "":
		err = fmt.Errorf("%w; publishing may continue, and \"kiosc operation wait %s\" shows the outcome", err,
			operation)
	case errors.Is(err, errEnded):
		err = fmt.Errorf("%w; \"kiosc app versions\" shows whether the version was published", err)
	}
	return v, err
}

// publishProgress prints each step, and repeats a long one with its byte count.
func publishProgress(w io.Writer) func(client.PublishEvent) {
	var step string
	var shown time.Time
	return func(e client.PublishEvent) {
		switch {
		case e.Step != step:
			fmt.Fprintln(w, plain(e.Step))
		case time.Since(shown) >= tellEvery:
			fmt.Fprintf(w, "%s (%s read)\n", plain(e.Step), human.Bytes(e.Bytes))
		default:
			return
		}
		step, shown = e.Step, time.Now()
	}
}

func newContainerVersions() *cobra.Command {
	var projectName string
	cmd := overREST(&cobra.Command{
		Use: "versions [APP] [NAME]", Short: "List published versions, or show one",
		Long: "Lists the published versions of an app or of a project. With a name, it shows what that version has " +
			"frozen. Commands such as \"kiosc app logs\" and \"kiosc link create\" accept the UUID in a version's URL.",
		Example: "  kiosc app versions Mice/App\n  kiosc app versions Mice/App v1\n" +
			"  kiosc app versions --project Mice",
		Args: cobra.MaximumNArgs(2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		ctx := cmd.Context()
		switch {
		case (len(args) == 0) == (projectName == ""):
			return wrongUsage("specify either an app or --project")
		case len(args) == 2:
			return output(cmd, c, showVersion)(c.findVersion(ctx, args[0], args[1]))
		case len(args) == 1:
			ids, err := c.findContainers(ctx, args[0])
			if err != nil {
				return err
			}
			return output(cmd, c, showVersions)(c.Versions(ctx, ids[0]))
		}
		p, err := c.findProject(ctx, projectName)
		if err != nil {
			return err
		}
		return output(cmd, c, showVersions)(c.ProjectVersions(ctx, p.UUID))
	})
	cmd.Flags().StringVar(&projectName, "project", "", "list the published versions of all apps in this `project`")
	return cmd
}

func newContainerWithdraw() *cobra.Command {
	var in client.WithdrawInput
	var force bool
	cmd := overREST(&cobra.Command{
		Use: "withdraw APP [NAME]", Short: "Withdraw a published version permanently",
		Long: "Removes a published version with its files and links. Its URL then shows that it was withdrawn, and " +
			"its name cannot be used again. Specify the app and the version's name, or only the version's UUID.",
		Example: "  kiosc app withdraw Mice/App v1 --reason \"Replaced by v2.\" --force",
		Args:    cobra.RangeArgs(1, 2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		v, err := c.findVersion(cmd.Context(), args[0], strings.Join(args[1:], ""))
		if err != nil {
			return err
		}
		if !force && v.Withdrawal == nil {
			return fmt.Errorf("this would permanently remove the version %s of %s, and break citations of %s; add "+
				"--force to continue", v.Name, plain(v.Title), v.URL)
		}
		return output(cmd, c, showVersion)(c.WithdrawVersion(cmd.Context(), v.UUID, in))
	})
	cmd.Flags().StringVar(&in.Reason, "reason", "", "explanation for everyone who opens the version's URL")
	cmd.Flags().BoolVar(&force, "force", false, "confirm the withdrawal")
	return cmd
}

// findVersion returns an app's version by its name. If the name is empty, app must be the UUID of a version.
func (c *connection) findVersion(ctx context.Context, app, name string) (v client.PublishedVersion, err error) {
	if name == "" {
		id, err := uuid.Parse(app)
		if err != nil {
			return v, wrongUsage("specify an app and a version name, or the UUID of a published version")
		}
		return c.PublishedVersion(ctx, id.String())
	}
	ids, err := c.findContainers(ctx, app)
	if err != nil {
		return v, err
	}
	all, err := c.Versions(ctx, ids[0])
	if err != nil {
		return v, err
	}
	at := slices.IndexFunc(all, func(v client.PublishedVersion) bool { return strings.EqualFold(v.Name, name) })
	if at < 0 {
		return v, fmt.Errorf("published version %q not found; see \"kiosc app versions\"", name)
	}
	return c.PublishedVersion(ctx, all[at].UUID)
}

func showVersions(w io.Writer, all []client.PublishedVersion) error {
	var rows [][]string
	for _, v := range all {
		check := "-"
		if v.LastCheck != nil {
			check = v.LastCheck.Result
		}
		status := markUnprotected(cmp.Or(v.AppStatus, v.Status), v.Unprotected)
		rows = append(rows, []string{v.Title, v.Name, revisionOf(v), status, check,
			clock(v.Published.Time), v.URL})
	}
	return table(w, "APP | VERSION | REVISION | STATUS | CHECK | PUBLISHED | URL", rows)
}

func revisionOf(v client.PublishedVersion) string {
	if v.Revision == 0 {
		return "imported"
	}
	return strconv.FormatUint(v.Revision, 10)
}

// showVersion ends with the URL, for scripts.
func showVersion(w io.Writer, v client.PublishedVersion) error {
	fmt.Fprintf(w, "Version %s of %s (revision %s), published %s\n", v.Name, plain(v.Title), revisionOf(v),
		clock(v.Published.Time))
	if end := v.Withdrawal; end != nil {
		by := ""
		if end.User != "" { // the admin socket has no user
			by = " by " + plain(end.User)
		}
		fmt.Fprintln(w, strings.TrimSpace(fmt.Sprintf("Withdrawn %s%s. %s", clock(end.Date.Time), by, plain(end.Reason))))
	}
	if check := v.LastCheck; check != nil {
		fmt.Fprintln(w, strings.TrimSpace(fmt.Sprintf("Last check %s: %s. %s", clock(check.Date.Time), check.Result,
			plain(check.Reason))))
	}
	if v.Unprotected != "" {
		fmt.Fprintln(w, "Unprotected: "+plain(v.Unprotected))
	}
	printContents(w, v.VersionContents)
	_, err := fmt.Fprintln(w, v.URL)
	return err
}

func showVersionPlan(w io.Writer, p client.VersionPlan) error {
	printContents(w, p.VersionContents)
	_, err := fmt.Fprintf(w, "Revision %d can be published. Nothing was changed.\n", p.Revision)
	return err
}

func printContents(w io.Writer, c client.VersionContents) {
	section := func(head string, items []client.VersionItem) {
		if len(items) > 0 {
			fmt.Fprintln(w, head)
		}
		for _, item := range items {
			size := ""
			if item.Size > 0 {
				size = ", " + human.Bytes(item.Size)
			}
			fmt.Fprintln(w, "  "+plain(item.Text)+size)
		}
	}
	section("Frozen:", c.Frozen)
	section("Not frozen:", c.NotFrozen)
}
