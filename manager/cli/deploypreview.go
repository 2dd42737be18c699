package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/human"
	"kiosc/cluster/spec"
	"kiosc/manager/client"
)

// printPreview prints the result of a dry run.
func printPreview(w io.Writer, d client.Deployment, plan client.BundlePlan, index bundle.Index) {
	switch {
	case d.Created:
		fmt.Fprintf(w, "Would create %s%s.\n", plain(d.Title), runtimeNote(d))
	case d.Changed && d.Starts:
		fmt.Fprintf(w, "Would update and restart %s%s.\n", plain(d.Title), runtimeNote(d))
	case d.Changed:
		fmt.Fprintf(w, "Would update %s without a restart.\n", plain(d.Title))
	case d.Starts:
		fmt.Fprintf(w, "Would start %s, which is unchanged.\n", plain(d.Title))
	default:
		fmt.Fprintf(w, "%s is up to date.\n", plain(d.Title))
	}
	printPlan(w, d)
	if len(plan.Changes) > 0 {
		fmt.Fprintf(w, "\nFiles (%s to upload):\n", human.Bytes(sizeOf(plan.Missing)))
	}
	for _, change := range plan.Changes {
		fmt.Fprintf(w, "  %-8s %s\n", change.Change, plain(change.Path))
	}
	if len(settingLines(d, index)) > 0 {
		fmt.Fprintln(w, "\nSettings:")
		printSettings(w, d, index)
	}
}

func printSettings(w io.Writer, d client.Deployment, index bundle.Index) {
	for _, line := range settingLines(d, index) {
		fmt.Fprintln(w, "  "+line)
	}
}

// maxShownValue limits a value in a list of changes, in bytes. --json has all of it.
const maxShownValue = 200

// launcherFields are long, and of no interest if the runtime has set them.
var launcherFields = []string{"command", "entrypoint", "install_command", environmentName}

func settingLines(d client.Deployment, index bundle.Index) (lines []string) {
	var launcher []string
	shown := func(value string) string {
		if len(value) > maxShownValue {
			value = human.Truncate(value, maxShownValue) + " ..."
		}
		return cmp.Or(plain(value), "(none)")
	}
	for _, s := range d.Settings {
		name := s.Field
		if s.Variable != nil {
			name += "." + plain(*s.Variable)
		}
		switch {
		case s.Field == "bundle" || s.Field == "title":
		case s.FromRuntime && slices.Contains(launcherFields, s.Field):
			if !slices.Contains(launcher, s.Field) {
				launcher = append(launcher, s.Field)
			}
		case s.Field == "lock_file" && (s.FromRuntime || d.Created) && !hasFile(index, cmp.Or(s.After, s.Before)):
		case s.Field == spec.FieldPackagesUpdated:
			lines = append(lines, "packages: the newest that the folder allows")
		case d.Created:
			lines = append(lines, name+": "+shown(s.After))
		case s.Before == spec.Masked && s.After == spec.Masked:
			lines = append(lines, name+": "+spec.Masked+" (new value)")
		default:
			lines = append(lines, name+": "+shown(s.Before)+" -> "+shown(s.After))
		}
	}
	if len(launcher) > 0 {
		lines = append(lines, "Set by the template: "+strings.Join(launcher, ", "))
	}
	return lines
}

func hasFile(index bundle.Index, name string) bool {
	_, ok := index.FindContent(name)
	return ok
}

func runtimeNote(d client.Deployment) string {
	if d.Runtime == nil {
		return ""
	}
	return " with the runtime " + plain(*d.Runtime)
}

func sizeOf(files []client.BundleFile) (size int64) {
	for _, f := range files {
		size += f.Size
	}
	return size
}

func fileCount(n int) string {
	if n == 1 {
		return "1 file"
	}
	return fmt.Sprint(n, " files")
}
