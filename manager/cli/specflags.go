package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/cluster/notation"
	"kiosc/cluster/spec"
	"kiosc/cluster/textfile"
	"kiosc/manager/client"
)

// specFlags are the flags of a command for the fields of a container or template, made from spec.Fields.
type specFlags struct {
	fields    []*specFlag
	variables []string
	file      string
	template  bool
}

// specFlag is the flag of one field. It reads what the form on the page reads.
type specFlag struct {
	spec.Field
	texts []string // as often as it was given
}

// String, Set and Type implement pflag.Value.
func (f *specFlag) String() string { return strings.Join(f.texts, "\n") }

func (f *specFlag) Set(text string) error {
	if !f.list() {
		f.texts = nil
	}
	f.texts = append(f.texts, text)
	return nil
}

func (f *specFlag) Type() string {
	switch {
	case f.Value.Input == spec.InputCheck:
		return "bool"
	case f.Value.Input == spec.InputNumber:
		return "int"
	}
	return "string"
}

// list tells whether the field has several values, each of which can be given by a flag of its own.
func (f *specFlag) list() bool {
	return slices.Contains([]reflect.Type{reflect.TypeFor[[]string](), reflect.TypeFor[map[string]string]()},
		f.Value.Type)
}

// json is the value that the API takes.
func (f *specFlag) json(cmd *cobra.Command) (any, error) {
	text := f.String()
	if f.Value.Input == spec.InputCheck {
		on, err := notation.Bool(text)
		if err != nil {
			return nil, wrongUsage("--" + flagName(f.Field) + " must be true or false")
		}
		return on, nil
	}
	if f.Value.Input == spec.InputPassword && text == "-" {
		var err error
		if text, err = readSecretLine(cmd); err != nil {
			return nil, fmt.Errorf("reading the password: %w", err)
		}
	}
	if !human.ValidText(text) {
		return nil, invalidText("--" + flagName(f.Field))
	}
	if f.Value.Input == spec.InputPassword {
		return text, nil // the field's own JSON is masked
	}
	var spec spec.Spec
	if wrong := f.Value.SetText(&spec, text).String(); wrong != "" {
		return nil, wrongUsage("--" + flagName(f.Field) + ": " + wrong)
	}
	value := f.Value.JSON(&spec)
	if raw, err := json.Marshal(value); (err != nil || string(raw) == "null") && strings.TrimSpace(text) != "" {
		return text, nil // the API says what is wrong with it
	}
	return value, nil
}

// usage adapts the form's label and help to a flag.
func (f *specFlag) usage() string {
	if f.Value.Input == spec.InputPassword {
		return "Registry password or access token, or - to read it from standard input"
	}
	text := strings.TrimSpace(f.Label.String() + ". " + strings.ReplaceAll(f.Help.String(), "`", ""))
	if f.list() {
		text = strings.ReplaceAll(text, " per line", " per flag")
	}
	var choices []string
	for _, option := range f.Value.Options {
		choices = append(choices, option.Value)
	}
	if len(choices) > 0 {
		text += " Values: " + strings.Join(choices, ", ")
	}
	return text
}

// flagName is the field's name in the API as a flag.
func flagName(f spec.Field) string { return strings.ReplaceAll(f.Name, "_", "-") }

func (f *specFlags) add(cmd *cobra.Command) {
	bySection := func(a, b spec.Field) int {
		return slices.Index(spec.Sections, a.Section) - slices.Index(spec.Sections, b.Section)
	}
	for _, field := range slices.SortedStableFunc(slices.Values(spec.Fields), bySection) {
		if field.Name == map[bool]string{true: spec.FieldBundle, false: spec.FieldDetect}[f.template] ||
			field.Name == spec.FieldPackagesUpdated {
			continue
		}
		one := &specFlag{Field: field}
		f.fields = append(f.fields, one)
		flag := cmd.Flags().VarPF(one, flagName(field), "", one.usage())
		if field.Value.Input == spec.InputCheck {
			flag.NoOptDefVal = "true"
		}
		groupFlags(cmd, string(field.Section), flag.Name)
		if field.Name == environmentName {
			cmd.Flags().StringArrayVarP(&f.variables, "env", "e", nil, "environment variable as KEY=VALUE (repeatable)")
			groupFlags(cmd, string(field.Section), "env")
		}
	}
	cmd.Flags().StringVar(&f.file, "from", "", "read fields from a JSON `file` in the format of \"show --json\", or "+
		"- for standard input; flags take precedence")
}

const specFlagsHelp = "Each field of the web form has a flag that accepts the same values; see " +
	"docs/container-fields.md."

// apply sets the fields from the file, then those from flags. If neither has an environment, --env adds to current.
func (f *specFlags) apply(cmd *cobra.Command, in *client.SpecInput, current client.Environment) error {
	fields := make(map[string]json.RawMessage)
	if f.file != "" {
		from, err := readObject(cmd, f.file)
		if err != nil {
			return err
		}
		maps.Copy(fields, from)
		warnOfUnknown(cmd, f.file, from)
	}
	for _, one := range f.fields {
		if !cmd.Flags().Changed(flagName(one.Field)) {
			continue
		}
		value, err := one.json(cmd)
		if err == nil {
			fields[one.Name], err = json.Marshal(value)
		}
		if err != nil {
			return err
		}
	}
	err := setFields(in, fields)
	if f.template { // the fields may be those of a container, and the reverse
		in.Bundle, in.PackagesUpdated = client.Optional[string]{}, client.Optional[string]{}
	} else {
		in.Detect = client.Optional[string]{}
	}
	if err != nil || len(f.variables) == 0 {
		return err
	}
	if raw, given := fields[environmentName]; given {
		if current = nil; json.Unmarshal(raw, &current) != nil {
			return wrongUsage("--environment must be a JSON object")
		}
	}
	return f.addVariables(in, current)
}

// update returns the requested change. The manager rejects it if the object has been modified since.
func (f *specFlags) update(cmd *cobra.Command, current client.Spec, modified client.Time) (client.SpecUpdate, error) {
	in := client.SpecUpdate{DateModified: modified}
	err := f.apply(cmd, &in.SpecInput, current.Environment)
	if err == nil && reflect.ValueOf(in.SpecInput).IsZero() {
		err = wrongUsage("nothing to update; specify at least one field flag")
	}
	return in, err
}

// environmentName is the field that --env adds to.
const environmentName = "environment"

func (f *specFlags) addVariables(in *client.SpecInput, current client.Environment) error {
	environment := make(client.Environment)
	maps.Copy(environment, current)
	for _, variable := range f.variables {
		key, value, ok := notation.Assignment(variable)
		if !ok {
			return wrongUsage(fmt.Sprintf("invalid variable %q; use KEY=VALUE", variable))
		}
		if !human.ValidText(variable) {
			return invalidText(environmentName)
		}
		environment[key] = value
	}
	raw, err := json.Marshal(environment)
	in.Environment = client.Set[json.RawMessage](raw)
	return err
}

// setFields sets the settings among the fields of a JSON object, and ignores other fields.
func setFields(in *client.SpecInput, from map[string]json.RawMessage) error {
	for _, field := range spec.Fields {
		value, given := from[field.Name]
		if !given {
			continue
		}
		if !human.ValidJSONText(value) { // decoding would replace it with U+FFFD
			return invalidText(field.Name)
		}
		if err := json.Unmarshal(fmt.Appendf(nil, "{%q:%s}", field.Name, value), in); err != nil {
			return fmt.Errorf("reading %s: %w", field.Name, err)
		}
	}
	return nil
}

// warnOfUnknown names the fields of a file that no "show --json" prints. The manager never receives them.
func warnOfUnknown(cmd *cobra.Command, file string, fields map[string]json.RawMessage) {
	unknown := maps.Clone(fields)
	for _, shown := range []any{client.Container{}, client.Template{}, client.ContainerVersion{}} {
		for _, field := range reflect.VisibleFields(reflect.TypeOf(shown)) {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			delete(unknown, name)
		}
	}
	if len(unknown) > 0 {
		printWarning(cmd, "Ignored unknown fields in "+file+": "+strings.Join(slices.Sorted(maps.Keys(unknown)), ", "))
	}
}

func invalidText(field string) error {
	return wrongUsage((&client.InvalidTextError{Field: field}).Error())
}

func readObject(cmd *cobra.Command, file string) (object map[string]json.RawMessage, err error) {
	text, err := readText(cmd, file)
	if err != nil {
		return nil, fmt.Errorf("reading the fields: %w", err)
	}
	text, warning, err := textfile.FromLegacy(text)
	if err != nil {
		return nil, wrongUsage(fmt.Sprintf("--from %s: %v", file, err))
	}
	if warning != "" {
		cmd.PrintErrf("WARNING: --from %s: %s.\n", file, warning)
	}
	err = json.Unmarshal([]byte(notation.JSON(string(text))), &object)
	if other, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return nil, wrongUsage(fmt.Sprintf("--from %s must be a JSON object, not a JSON %s", file, other.Value))
	} else if err != nil {
		return nil, wrongUsage(fmt.Sprintf("--from %s is not a valid JSON object: %v%s", file, err,
			notation.JSONHint(text, err)))
	}
	return object, nil
}

// specRows are the fields of a container or template for people, without those that are empty.
func specRows(s client.Spec) (rows [][]string) {
	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetEscapeHTML(false) // the environment is shown as JSON
	_ = encoder.Encode(s)        // was decoded from JSON
	raw := jsonFields(encoded.Bytes())
	var def spec.Spec
	for _, field := range spec.Fields {
		field.Value.SetJSON(&def, func(v any) bool { return json.Unmarshal(raw[field.Name], v) == nil })
		if text := field.Value.Text(&def); text != "" && string(raw[field.Name]) != "null" {
			rows = append(rows, []string{field.Label.String(), text})
		}
	}
	return rows
}
