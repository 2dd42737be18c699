package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// completionTime is how long a shell waits for names.
const completionTime = 3 * time.Second

// completers give what an argument can be, by its name in the usage line of a command.
var completers = map[string]func(context.Context, *connection) ([]cobra.Completion, error){
	"APP": func(ctx context.Context, c *connection) ([]cobra.Completion, error) {
		all, err := c.listContainers(ctx)
		return completions(all, func(one *container) string { return cmp.Or(one.AppStatus, one.Status) }), err
	},
	"PROJECT": func(ctx context.Context, c *connection) ([]cobra.Completion, error) {
		all, err := c.listProjects(ctx)
		return completions(all, func(p project) string { return p.Description }), err
	},
	"TEMPLATE": func(ctx context.Context, c *connection) ([]cobra.Completion, error) {
		all, err := c.listTemplates(ctx)
		builtIn, _ := c.listBuiltIns(ctx, "") // an older manager has none
		return completions(append(all, builtIn...), func(t *template) string { return t.Repository }), err
	},
	"USER": func(ctx context.Context, c *connection) (names []cobra.Completion, err error) {
		all, err := c.Users(ctx)
		for _, u := range all {
			names = append(names, cobra.CompletionWithDesc(u.Username, plain(u.Name)))
		}
		return names, err
	},
	"VARIABLE": func(ctx context.Context, c *connection) ([]cobra.Completion, error) {
		return completeSettings(ctx, c, false)
	},
	"VARIABLE=VALUE": func(ctx context.Context, c *connection) ([]cobra.Completion, error) {
		return completeSettings(ctx, c, true)
	},
	"ROLE": func(context.Context, *connection) (names []cobra.Completion, err error) {
		return []cobra.Completion{"owner", "delegate", "contributor", "guest", "viewer", "finder"}, nil
	},
}

// completions are the paths of objects, with something about each.
func completions[T object](all []T, about func(T) string) (names []cobra.Completion) {
	for _, o := range all {
		names = append(names, cobra.CompletionWithDesc(plain(strings.Join(o.path(), "/")), plain(about(o))))
	}
	return names
}

// completeAliases completes the aliases of subcommands, which Cobra omits, once their first letter is typed.
func completeAliases(cmd *cobra.Command, args []string, typed string) (names []cobra.Completion,
	_ cobra.ShellCompDirective) {
	for _, sub := range cmd.Commands() {
		for _, alias := range sub.Aliases {
			if len(args) == 0 && typed != "" && strings.HasPrefix(alias, typed) {
				names = append(names, cobra.CompletionWithDesc(alias, sub.Short))
			}
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// complete has shells complete the arguments of a command, as its usage line names them.
func complete(cmd *cobra.Command, c *connection) {
	arguments := strings.Fields(cmd.Use)[1:]
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, _ string) ([]cobra.Completion,
		cobra.ShellCompDirective) {
		at := len(args)
		if last := len(arguments) - 1; at > last && last >= 0 && strings.HasSuffix(arguments[last], "…") {
			at = last
		}
		if at >= len(arguments) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		argument := strings.Trim(arguments[at], "[]…")
		if argument == "FILE" || argument == "DIR" {
			return nil, cobra.ShellCompDirectiveDefault
		}
		// The scripts of some shells set a variable that is no setting.
		environment := slices.DeleteFunc(slices.Clone(environ(cmd)), func(v string) bool {
			return strings.HasPrefix(v, "KIOSC_ACTIVE_HELP=")
		})
		names := completers[argument]
		if names == nil || c.Read(environment) != nil || c.connect(cmd) != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTime)
		defer cancel()
		all, err := names(ctx, c)
		if err != nil {
			cobra.CompDebugln(err.Error(), false)
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return all, cobra.ShellCompDirectiveNoFileComp
	}
}
