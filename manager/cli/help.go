package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"kiosc/manager/settings"
)

// helpWidth is the column at which help text wraps.
const helpWidth = 100

// The groups of commands.
var (
	userGroup   = &cobra.Group{ID: "user", Title: "User Commands:"}
	adminGroup  = &cobra.Group{ID: "administration", Title: "Administration Commands:"}
	serverGroup = &cobra.Group{ID: "server", Title: "Server Commands:"}
	otherGroup  = &cobra.Group{ID: "other", Title: "Other Commands:"}
)

// addCommands adds subcommands that the help lists under a group's title. If a parent has groups, all of its
// subcommands need one.
func addCommands(parent *cobra.Command, group *cobra.Group, commands ...*cobra.Command) {
	if !parent.ContainsGroup(group.ID) {
		parent.AddGroup(group)
	}
	for _, cmd := range commands {
		cmd.GroupID = group.ID
	}
	parent.AddCommand(commands...)
}

// The groups of flags, besides the sections of the settings and of the container form.
const (
	ownFlags        = "Flags"
	outputFlags     = "Output"
	connectionFlags = "Connection"
)

const connectionHelp = "By default, commands use the local manager's admin socket, with full permissions. After " +
	`"kiosc login URL", or with KIOSC_ADDR and KIOSC_TOKEN, they use that site with your permissions.`

// localCommands take --data-dir, but connectionHelp would be misleading for them.
var localCommands = []string{"kiosc import", "kiosc debug bundle", "kiosc health manager", "kiosc backup verify"}

// groupFlags lists flags under a heading in the help.
func groupFlags(cmd *cobra.Command, heading string, names ...string) {
	for _, name := range names {
		_ = cmd.Flags().SetAnnotation(name, settings.SectionAnnotation, []string{heading}) // the flag exists
	}
}

func flagGroup(f *pflag.Flag) string {
	if heading := f.Annotations[settings.SectionAnnotation]; len(heading) > 0 {
		return heading[0]
	}
	return ownFlags
}

// printHelp replaces Cobra's help, which can neither group flags nor wrap text.
func printHelp(cmd *cobra.Command, _ []string) {
	w := cmd.OutOrStdout()
	fmt.Fprintf(w, "%s\n\nUsage:\n", reflow(cmp.Or(cmd.Long, cmd.Short+".")))
	if !cmd.HasAvailableSubCommands() || cmd.Args != nil {
		fmt.Fprintf(w, "  %s\n", cmd.UseLine())
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(w, "  %s [command]\n", cmd.CommandPath())
	}
	if aliases := aliasPaths(cmd); len(aliases) > 0 {
		fmt.Fprintf(w, "\nAliases:\n  %s\n", strings.Join(aliases, ", "))
	}
	if cmd.HasExample() {
		fmt.Fprintf(w, "\nExamples:\n%s\n", cmd.Example)
	}
	printCommands(w, cmd)
	printFlags(w, cmd)
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(w, "\nRun \"%s [command] --help\" for more information about a command.\n", cmd.CommandPath())
	}
}

// aliasPaths returns the other ways to call a command: by its own aliases, and by those of its parents.
func aliasPaths(cmd *cobra.Command) (paths []string) {
	if !cmd.HasParent() {
		return nil
	}
	for _, alias := range cmd.Aliases {
		paths = append(paths, cmd.Parent().CommandPath()+" "+alias)
	}
	for _, parent := range aliasPaths(cmd.Parent()) {
		paths = append(paths, parent+" "+cmd.Name())
	}
	return paths
}

func printCommands(w io.Writer, parent *cobra.Command) {
	for _, group := range append(slices.Clone(parent.Groups()), &cobra.Group{Title: "Available Commands:"}) {
		heading := "\n" + group.Title + "\n"
		for _, cmd := range parent.Commands() {
			if cmd.GroupID == group.ID && !cmd.Hidden {
				fmt.Fprintf(w, "%s  %-*s  %s\n", heading, cmd.NamePadding(), cmd.Name(), cmd.Short)
				heading = ""
			}
		}
	}
}

// printFlags prints the command's own flags, the sections in the order in which their flags were added, and then the
// flags that most commands share.
func printFlags(w io.Writer, cmd *cobra.Command) {
	groups, headings := make(map[string]*pflag.FlagSet), []string(nil)
	shared := false
	cmd.Flags().SortFlags = false
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		heading, shown := flagGroup(f), *f
		if groups[heading] == nil {
			groups[heading], headings = new(pflag.FlagSet), append(headings, heading)
		}
		first, size := utf8.DecodeRuneInString(f.Usage)
		shown.Usage = string(unicode.ToUpper(first)) + strings.TrimSuffix(f.Usage[size:], ".")
		if f.Annotations[settings.SiteAnnotation] != nil {
			shown.Usage, shared = shown.Usage+"*", true
		}
		groups[heading].AddFlag(&shown)
	})
	rank := map[string]int{ownFlags: -1, outputFlags: 1, connectionFlags: 2}
	slices.SortStableFunc(headings, func(a, b string) int { return rank[a] - rank[b] })
	for _, heading := range headings {
		fmt.Fprintf(w, "\n%s:\n%s", heading, groups[heading].FlagUsagesWrapped(helpWidth))
	}
	if shared {
		fmt.Fprintln(w, "\n* Must be the same on all managers.")
	}
	if groups[connectionFlags] != nil && !slices.Contains(localCommands, cmd.CommandPath()) {
		fmt.Fprintf(w, "\n%s\n", reflow(connectionHelp))
	}
}

// reflow wraps paragraphs, except indented ones.
func reflow(text string) string {
	paragraphs := strings.Split(strings.TrimRight(text, "\n"), "\n\n")
	for i, paragraph := range paragraphs {
		if strings.ContainsAny(paragraph[:min(1, len(paragraph))], " \t") {
			continue
		}
		var lines []string
		for word := range strings.FieldsSeq(paragraph) {
			if last := len(lines) - 1; last >= 0 && len(lines[last])+1+len(word) <= helpWidth {
				lines[last] += " " + word
			} else {
				lines = append(lines, word)
			}
		}
		paragraphs[i] = strings.Join(lines, "\n")
	}
	return strings.Join(paragraphs, "\n\n")
}
