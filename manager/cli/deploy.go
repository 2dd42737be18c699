package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/manager/client"
)

const (
	// defaultDeployWait allows for an installation of R packages from source.
	defaultDeployWait = time.Hour
	// outagePatience is how long a request is repeated while no manager responds. refusalPatience applies if one does:
	// an election is over by then, and other causes need an administrator.
	outagePatience  = time.Minute
	refusalPatience = 10 * time.Second
)

// deployment is one run of "kiosc deploy".
type deployment struct {
	*connection
	log     io.Writer
	project string // UUID
	source  *codeSource
	in      client.DeployInput
}

func newDeploy() *cobra.Command {
	var d deployment
	var fields specFlags
	var project string
	wait := new(waiting)
	cmd := overREST(&cobra.Command{
		Use: "deploy DIR", Short: "Deploy a folder as an app and print its URL",
		Long: "Uploads the changed files of a folder, a zip file or a single file, creates or updates the app " +
			"with that title, and waits until the app responds. If the app fails, the previous revision keeps " +
			"serving and the command exits with 1.\n\n" +
			"The short URL, for sharing, goes to standard error. The direct URL, for scripts, is the last line of " +
			"standard output.\n\n" +
			"The title defaults to the one in kiosc.yaml, then to the folder's name. Flags override kiosc.yaml, and " +
			"other settings keep their values. See docs/deploying.md.",
		Example: "  kiosc deploy my-app --project Mice\n" +
			"  kiosc deploy . --project Mice --title Atlas --runtime streamlit --memory-limit 2g --dry-run\n" +
			"  kiosc deploy multiqc_report.html --project Mice",
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) (err error) {
		d.connection, d.log = c, cmd.ErrOrStderr()
		if cmd.Flags().Changed("bundle") {
			return wrongUsage("each deployment sets the code; remove --bundle")
		}
		if err := fields.apply(cmd, &d.in.Settings, nil); err != nil {
			return err
		}
		if cmd.Flags().Changed("title") && strings.TrimSpace(d.in.Settings.Title.Value) == "" {
			return wrongUsage("--title must not be empty") // an unset variable must not select another app
		}
		p, err := c.findProject(cmd.Context(), project)
		if err != nil {
			return err
		}
		if d.source, err = openSource(cmd.Context(), args[0]); err != nil {
			return err
		}
		defer d.source.close()
		d.project = p.UUID
		return d.run(cmd, wait)
	})
	flags := cmd.Flags()
	flags.StringVarP(&project, "project", "p", "", "project of the app (required)")
	flags.StringVar(&d.in.Runtime, "runtime", "",
		"template that runs the code, such as shiny, instead of the detected or current one")
	flags.BoolVar(&d.in.DryRun, "dry-run", false,
		"show the plan and the changed files and settings, and upload nothing")
	flags.BoolVar(&d.in.UpdatePackages, "update-packages", false,
		"install the newest packages that the folder allows, instead of keeping their versions")
	addMessage(cmd, &d.in.Message)
	wait.add(cmd)
	wait.Duration = defaultDeployWait
	limit := flags.Lookup("wait")
	limit.Usage = "time limit for the app to respond, such as --wait=10m; with --wait=0, do not wait"
	limit.DefValue, limit.NoOptDefVal = "1h", "1h"
	fields.add(cmd)
	groupFlags(cmd, ownFlags, "title", "main-file")
	// These calls fail only for an unknown flag.
	_ = errors.Join(cmd.MarkFlagRequired("project"), flags.MarkHidden("bundle"))
	return cmd
}

func (d *deployment) run(cmd *cobra.Command, wait *waiting) error {
	ctx := cmd.Context()
	d.source.printSkipped(d.log)
	if d.source.Warning != "" {
		d.warn(d.source.Warning.String())
	}
	if d.source.outerIgnore != "" {
		d.warn(d.source.outerIgnore + " does not apply, because it is outside the deployed folder.")
	}
	preview, raw, err := d.chooseAndPreview(cmd)
	if err != nil {
		return err
	}
	for _, warning := range preview.Warnings {
		d.warn(warning)
	}
	for _, note := range preview.Notes {
		fmt.Fprintln(d.log, "Note:", plain(note))
	}
	var plan client.BundlePlan
	if err := d.retry(ctx, func() (err error) {
		plan, err = d.PlanBundle(ctx, d.project, orEmpty(preview.Base), d.source.files)
		return err
	}); err != nil {
		return err
	}
	if d.in.DryRun {
		return d.print(cmd, raw, &preview, plan, func(w io.Writer) { printPreview(w, preview, plan, d.source.Index) })
	}
	if err := d.upload(ctx, preview, plan); err != nil {
		return fmt.Errorf("%w\nThe app was not changed", err)
	}
	follower := d.newFollower(ctx, preview)
	done, raw, err := d.submit(ctx, plan.ID)
	if err != nil {
		return err
	}
	for _, warning := range done.Warnings {
		if !slices.Contains(preview.Warnings, warning) { // the manager may be another release
			d.warn(warning)
			preview.Warnings = append(preview.Warnings, warning)
		}
	}
	done.Warnings = preview.Warnings
	switch {
	case done.Number == nil:
		fmt.Fprintf(d.log, "Nothing has changed. Revision %d is running.\n", *done.Revision)
	case wait.Duration == 0:
		fmt.Fprintf(d.log, "Revision %d is being deployed in the background.\n", *done.Revision)
	default:
		limited, cancel := context.WithTimeoutCause(ctx, wait.Duration, overdue("timed out after "+wait.String()))
		defer cancel()
		if err := follower.await(limited, done); err != nil {
			return err
		}
		d.reportPackages(ctx, &done)
	}
	return d.print(cmd, raw, &done, plan, func(w io.Writer) {
		if done.ShortURL != nil { // an older manager has none
			fmt.Fprintln(d.log, "Open and share the app at", plain(*done.ShortURL))
		}
		fmt.Fprintln(w, orEmpty(done.URL)) // scripts append paths to it, and take the UUID from it
	})
}

// reportPackages adds the build's warnings. The app is running, so a list that is unavailable is no failure.
func (d *deployment) reportPackages(ctx context.Context, done *client.Deployment) {
	if done.Dependencies == nil {
		return
	}
	list, err := d.Packages(ctx, *done.Container, *done.Revision)
	if err != nil {
		d.warn("the package list could not be read: " + err.Error())
	} else if list.Recorded {
		fmt.Fprintf(d.log, "It has %s; see \"kiosc app packages %s\".\n", environmentInBrief(list),
			*done.Container)
	}
	for _, warning := range list.Warnings {
		d.warn(warning)
	}
	done.Warnings = append(done.Warnings, list.Warnings...)
}

// chooseAndPreview asks the user if several apps fit the folder.
func (d *deployment) chooseAndPreview(cmd *cobra.Command) (client.Deployment, json.RawMessage, error) {
	ctx := cmd.Context()
	preview, raw, err := d.preview(ctx)
	if refused, ok := errors.AsType[*client.Error](err); ok && len(refused.Candidates) > 0 && !d.asJSON && canAsk(cmd) {
		chosen, ok := askForApp(ctx, cmd.InOrStdin(), d.log, refused)
		switch {
		case ctx.Err() != nil:
			return preview, nil, interrupted(ctx)
		case !ok:
			return preview, nil, reworded{refused, "no app was chosen, so nothing was deployed"}
		}
		if d.in.Runtime = chosen.Runtime; chosen.MainFile != nil {
			d.in.Settings.MainFile = client.Set(*chosen.MainFile)
		}
		preview, raw, err = d.preview(ctx)
	}
	if err == nil {
		err = d.source.summarize(&preview)
	}
	return preview, raw, err
}

// preview has the manager validate the deployment before anything is uploaded.
func (d *deployment) preview(ctx context.Context) (preview client.Deployment, raw json.RawMessage, err error) {
	d.in.Config, d.in.DefaultTitle = d.source.Config, d.source.name
	err = d.retry(ctx, func() error {
		runtimes, err := d.Runtimes(ctx, d.project)
		if err != nil {
			return err
		}
		in := d.in
		in.DryRun = true
		if in.Folder, err = d.source.describe(runtimes); err == nil {
			preview, err = d.Deploy(ctx, d.project, in)
		}
		return err
	})
	return preview, d.response, explainDeployError(err)
}

func (d *deployment) upload(ctx context.Context, preview client.Deployment, plan client.BundlePlan) error {
	if preview.Changed {
		verb := map[bool]string{true: "Creating", false: "Updating"}[preview.Created]
		fmt.Fprintf(d.log, "%s %s%s\n", verb, plain(preview.Title), runtimeNote(preview))
		if printBriefPlan(d.log, preview); !preview.Created {
			printSettings(d.log, preview, d.source.Index)
		}
	}
	if plan.Exists {
		return nil
	}
	total, _ := d.source.Index.Count()
	size := sizeOf(plan.Missing)
	fmt.Fprintf(d.log, "Uploading %d of %s (%s)\n", len(plan.Missing), fileCount(total), human.Bytes(size))
	return d.retry(ctx, func() error {
		// One reader for all files, so that the progress is that of the whole upload.
		var current io.ReadCloser
		counted := withProgress(ctx, d.log, "Uploading", size,
			readerFunc(func(p []byte) (int, error) { return current.Read(p) }))
		_, err := d.UploadBundle(ctx, d.project, orEmpty(preview.Base), d.source.files, plan.Missing,
			func(path string) (_ io.ReadCloser, err error) {
				current, err = d.source.Open(path)
				return readCloser{counted, current}, err
			})
		return err
	})
}

type readCloser struct {
	io.Reader
	io.Closer
}

// submit may repeat its request, which then joins the deployment that the first one has begun.
func (d *deployment) submit(ctx context.Context, id string) (done client.Deployment, _ json.RawMessage, err error) {
	d.in.Bundle = id
	err = d.retry(ctx, func() (err error) {
		done, err = d.Deploy(ctx, d.project, d.in)
		return err
	})
	if refused, ok := errors.AsType[*client.Error](err); err != nil &&
		(!ok || refused.StatusCode >= http.StatusInternalServerError) {
		err = fmt.Errorf("%w\nThe deployment may have begun. Repeat the command to complete it", err)
	}
	return done, d.response, explainDeployError(err)
}

// retry repeats a request while the manager is unreachable or has no leader.
func (d *deployment) retry(ctx context.Context, request func() error) error {
	err := request()
	if patienceFor(err) == 0 {
		return err
	}
	fmt.Fprintf(d.log, "Retrying: %s\n", err)
	pause := pauses{longestPause / 4}
	for began := time.Now(); time.Since(began) < patienceFor(err); {
		if pause.wait(ctx); ctx.Err() != nil {
			return interrupted(ctx)
		}
		err = request()
	}
	return err
}

func patienceFor(err error) time.Duration {
	refused, ok := errors.AsType[*client.Error](err)
	switch {
	case client.IsTemporary(err) && ok && refused.ManagerVersion != "":
		return refusalPatience
	case client.IsTemporary(err), errors.As(err, new(*client.TimeoutError)), errors.Is(err, io.ErrUnexpectedEOF):
		return outagePatience
	}
	return 0
}

// deployHints say how to supply what a deployment lacks, by field.
var deployHints = map[string]string{
	"runtime":   "Use --runtime, or set runtime in kiosc.yaml.",
	"main_file": "Use --main-file, or set main_file in kiosc.yaml.",
	"title":     "Use --title, or set title in kiosc.yaml.",
}

// explainDeployError gives each problem its own line.
func explainDeployError(err error) error {
	refused, ok := errors.AsType[*client.Error](err)
	if ok && strings.HasPrefix(refused.Message, `"update_packages" is not a field`) {
		return reworded{err, "the manager is too old for --update-packages; ask an administrator to upgrade Kiosc"}
	}
	if ok && strings.HasPrefix(refused.Message, `"revision_message" is not a field`) {
		return reworded{err, "the manager is too old for --message; ask an administrator to upgrade Kiosc"}
	}
	if !ok || len(refused.Fields) == 0 {
		return err
	}
	var lines []string
	for _, field := range slices.Sorted(maps.Keys(refused.Fields)) {
		for _, text := range refused.Fields[field] {
			if field != "config" && deployHints[field] == "" {
				text = field + ": " + text
			}
			lines = append(lines, plain(text))
		}
		if hint := deployHints[field]; hint != "" {
			lines = append(lines, hint)
		}
	}
	if len(refused.Candidates) > 0 {
		lines = append(lines, "These fit the folder:")
	}
	for _, candidate := range refused.Candidates {
		lines = append(lines, "  "+flagsOf(candidate))
	}
	return reworded{err, strings.Join(lines, "\n  ")}
}

// print writes the result. With --json, that is the manager's response with what only the CLI knows.
func (d *deployment) print(cmd *cobra.Command, raw json.RawMessage, result *client.Deployment, plan client.BundlePlan,
	text func(io.Writer)) error {
	if !d.asJSON {
		text(cmd.OutOrStdout())
		return nil
	}
	fields := jsonFields(raw)
	fields["files"], _ = json.Marshal(plan.Changes) // these have only strings
	fields["skipped"], _ = json.Marshal(d.source.skipped())
	fields["dependencies"], _ = json.Marshal(result.Dependencies)
	fields["main_file"], _ = json.Marshal(result.MainFile)
	fields["warnings"], _ = json.Marshal(append([]string{}, result.Warnings...))
	fields["notes"], _ = json.Marshal(append([]string{}, result.Notes...))
	delete(fields, "environment")
	all, err := json.Marshal(fields)
	return cmp.Or(err, printJSON(cmd.OutOrStdout(), all))
}
