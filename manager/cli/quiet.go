package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// quietOutput is what --quiet prints: the identifiers that other commands accept. If it has neither a field nor an
// argument, the command prints nothing else anyway.
type quietOutput struct {
	noun string // for the help
	// field is a path in the output of --json, such as user.username. It passes through lists.
	field string
	// argument is the position, counted from 1, of the argument that identifies the new object.
	argument int
	// excludes lists the flags whose output has no identifier, separated by spaces.
	excludes string
}

var quietUUIDs = quietOutput{noun: "UUIDs", field: "sodar_uuid"}

// quietOutputs has the commands that list or create objects.
var quietOutputs = map[string]quietOutput{
	"announcement add":     quietUUIDs,
	"announcement ls":      quietUUIDs,
	"app create":           quietUUIDs,
	"app history":          {noun: "revision numbers", field: "version", excludes: "revision version"},
	"app import":           quietUUIDs,
	"app instances":        quietUUIDs,
	"app ls":               quietUUIDs,
	"app packages":         {noun: "names", field: "packages.name"},
	"app public-versions":  {noun: "UUIDs", field: "version"},
	"app publish":          {noun: "UUIDs", field: "sodar_uuid", excludes: "dry-run"},
	"app versions":         quietUUIDs,
	"data-mount ls":        {noun: "names", field: "name"},
	"data-mount set":       {noun: "names", field: "name"},
	"deploy":               {noun: "the app's UUID", field: "container", excludes: "dry-run"},
	"docker ls":            {noun: "image IDs", field: "images.id"},
	"file ls":              quietUUIDs,
	"file mkdir":           quietUUIDs,
	"file put":             quietUUIDs,
	"image ls":             {noun: "image IDs", field: "id"},
	"image push":           {noun: "image IDs", field: "id"},
	"image-allow-list ls":  {noun: "patterns", field: "patterns"},
	"link create":          {noun: "the link, as without this flag"},
	"link ls":              quietUUIDs,
	"member add":           {noun: "the username", argument: 2},
	"member ls":            {noun: "usernames", field: "user.username"},
	"node ls":              {noun: "UUIDs", field: "id"},
	"notice ls":            quietUUIDs,
	"operation ls":         {noun: "IDs", field: "id"},
	"project create":       quietUUIDs,
	"project invitations":  quietUUIDs,
	"project ls":           quietUUIDs,
	"quota ls":             {noun: "the UUIDs of projects", field: "project"},
	"registry ls":          {noun: "host names", field: "host"},
	"registry set":         {noun: "the host name", argument: 2},
	"remote-site add":      {noun: "the secret, as without this flag"},
	"remote-site ls":       quietUUIDs,
	"remote-site projects": {noun: "UUIDs", field: "projects.sodar_uuid"},
	"settings ls":          {noun: "names", field: "variable"},
	"task ls":              {noun: "names", field: "name"},
	"template copy":        quietUUIDs,
	"template create":      quietUUIDs,
	"template ls":          quietUUIDs,
	"token create":         {noun: "the token, as without this flag"},
	"token ls":             {noun: "IDs", field: "id"},
	"user add":             {noun: "a generated password, as without this flag"},
	"user ls":              {noun: "usernames", field: "username"},
	"volume files":         {noun: "the paths of a folder's entries", field: "entries.path"},
	"volume ls":            {noun: "names", field: "name"},
	"volume put":           {noun: "the path", field: "path"},
	"volume snapshot":      {noun: "the snapshot's ID", field: "id"},
}

// addQuiet adds --quiet to the commands of quietOutputs below a parent.
func addQuiet(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		_, path, _ := strings.Cut(cmd.CommandPath(), " ")
		if q, ok := quietOutputs[path]; ok {
			q.add(cmd)
		}
		addQuiet(cmd)
	}
}

func (q quietOutput) add(cmd *cobra.Command) {
	quiet := cmd.Flags().BoolP("quiet", "q", false, "print only "+q.noun)
	groupFlags(cmd, outputFlags, "quiet")
	for _, other := range strings.Fields("json " + q.excludes) {
		if cmd.Flags().Lookup(other) != nil {
			cmd.MarkFlagsMutuallyExclusive("quiet", other)
		}
	}
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*quiet || q.field == "" && q.argument == 0 {
			return run(cmd, args)
		}
		if err := cmd.Flags().Set("json", "true"); err != nil {
			return fmt.Errorf("selecting JSON output: %w", err)
		}
		var printed bytes.Buffer
		stdout := cmd.OutOrStdout()
		cmd.SetOut(&printed)
		err := run(cmd, args)
		if q.argument == 0 { // a command that fails may have created some objects
			return cmp.Or(err, printField(stdout, printed.Bytes(), strings.Split(q.field, ".")))
		}
		if err == nil {
			_, err = fmt.Fprintln(stdout, plain(args[q.argument-1]))
		}
		return err
	}
}

// printField prints the values at a path in a JSON document, one per line.
func printField(w io.Writer, document json.RawMessage, path []string) error {
	var items []json.RawMessage
	var text string
	switch {
	case len(document) == 0:
		return nil
	case json.Unmarshal(document, &items) == nil: // a list, or null
		for _, item := range items {
			if err := printField(w, item, path); err != nil {
				return err
			}
		}
		return nil
	case len(path) > 0:
		return printField(w, jsonFields(document)[path[0]], path[1:])
	case json.Unmarshal(document, &text) != nil:
		text = string(document) // a number
	}
	_, err := fmt.Fprintln(w, plain(text))
	return err
}
