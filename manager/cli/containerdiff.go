package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/spec"
	"kiosc/manager/client"
)

func newContainerDiff() *cobra.Command {
	var path string
	cmd := overREST(&cobra.Command{
		Use: "diff APP [[FROM] TO]", Short: "Show what changed between two revisions",
		Long: "Shows the changed settings and packages, and a unified diff of text files. TO defaults to the current " +
			"revision, and FROM to the one before it. The diff is for reading: it ignores line endings, escapes " +
			"control characters and shortens long lines.",
		Example: "  kiosc app diff Mice/App\n  kiosc app diff Mice/App 2 5 --path app.py",
		Args:    cobra.RangeArgs(1, 3),
	}, func(cmd *cobra.Command, c *connection, args []string) (err error) {
		var from, to uint64
		for i := range args[1:] {
			from = to
			if to, err = revisionArgument(args[i:]); err != nil {
				return err
			}
		}
		ids, err := c.findContainers(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return output(cmd, c, func(w io.Writer, d client.RevisionDiff) error {
			for _, warning := range d.Warnings {
				c.warn(warning)
			}
			if path != "" {
				d.Settings, d.Packages = nil, nil
			}
			_, err := io.WriteString(w, diffText(d))
			return err
		})(c.Diff(cmd.Context(), ids[0], from, to, path))
	})
	cmd.Flags().StringVar(&path, "path", "", "show only this file")
	return cmd
}

func diffText(d client.RevisionDiff) string {
	var out strings.Builder
	if d.From == nil {
		fmt.Fprintf(&out, "Revision %d is the oldest available revision.\n", d.To)
	} else if len(d.Settings)+len(d.Packages)+len(d.Files)+len(d.Warnings) == 0 {
		fmt.Fprintf(&out, "Revisions %d and %d are identical.\n", *d.From, d.To)
	} else {
		fmt.Fprintf(&out, "Changes from revision %d to %d\n", *d.From, d.To)
	}
	settings := slices.DeleteFunc(d.Settings, func(s client.SettingChange) bool { return s.Field == spec.FieldBundle })
	if len(settings) > 0 {
		out.WriteString("\nSettings:\n")
	}
	for _, s := range settings {
		name := s.Field
		if s.Variable != nil {
			name += "." + *s.Variable
		}
		fmt.Fprintln(&out, plain("  "+name+": "+cmp.Or(s.Before, "(none)")+" -> "+cmp.Or(s.After, "(none)")))
	}
	if len(d.Packages) > 0 {
		out.WriteString("\nPackages:\n")
	}
	for _, p := range d.Packages {
		fmt.Fprintln(&out, " ", plain(packageChangeText(p)))
	}
	for _, f := range d.Files {
		fmt.Fprintf(&out, "\n%s %s\n", f.Change, plain(f.Path))
		if f.Diff != "" {
			fmt.Fprintf(&out, "--- a/%[1]s\n+++ b/%[1]s\n%s", plain(f.Path), f.Diff)
		}
		if f.Deferred {
			f.Note = "Use --path to see the diff of this file."
		}
		if f.Note != "" {
			fmt.Fprintln(&out, "Note:", plain(f.Note))
		}
	}
	return out.String()
}

func packageChangeText(p client.PackageChange) string {
	switch {
	case p.Before == nil:
		return "added " + p.Name + " " + orEmpty(p.After)
	case p.After == nil:
		return "removed " + p.Name + " " + *p.Before
	}
	return p.Name + " " + *p.Before + " -> " + *p.After
}

// changesInBrief names the files and packages of a revision in a history.
func changesInBrief(c *client.Changes) (list []string) {
	if c == nil {
		return nil
	}
	for _, f := range c.Files {
		list = append(list, f.Change+" "+f.Path)
	}
	if c.FileCount > len(c.Files) {
		list = append(list, fmt.Sprintf("... (%d files)", c.FileCount))
	}
	for _, p := range c.Packages {
		list = append(list, packageChangeText(p))
	}
	if c.PackageCount > len(c.Packages) {
		list = append(list, fmt.Sprintf("... (%d packages)", c.PackageCount))
	}
	return list
}

// addMessage adds the flag for a revision's message.
func addMessage(cmd *cobra.Command, message *string) {
	cmd.Flags().StringVarP(message, "message", "m", "", "description of the change, which the new revision keeps")
}
