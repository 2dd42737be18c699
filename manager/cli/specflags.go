package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/cluster/spec"
)

// specFlags are the flags of a command for the fields of a container or template, made from spec.Fields.
type specFlags struct {
	fields    []*specFlag
	variables []string
	file      string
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
func (f *specFlag) json() (any, error) {
	text := f.String()
	if f.Value.Input == spec.InputCheck {
		return text != "false", nil
	}
	if !human.ValidText(text) {
		return nil, invalidText("--" + flagName(f.Field))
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

// flagName is the field's name in the API as a flag.
func flagName(f spec.Field) string { return strings.ReplaceAll(f.Name, "_", "-") }

func (f *specFlags) add(cmd *cobra.Command) {
	for _, field := range spec.Fields {
		one := &specFlag{Field: field}
		f.fields = append(f.fields, one)
		help := field.Help.String()
		if help == "" {
			help = field.About
		}
		flag := cmd.Flags().VarPF(one, flagName(field), "", strings.ReplaceAll(help, "`", ""))
		if field.Value.Input == spec.InputCheck {
			flag.NoOptDefVal = "true"
		}
	}
	cmd.Flags().StringArrayVarP(&f.variables, "env", "e", nil, "variable of the environment as KEY=VALUE; may be "+
		"given several times")
	cmd.Flags().StringVar(&f.file, "from", "", "file with the fields as JSON, as show --json prints them, or - for "+
		"standard input; flags go before it")
}

const specFlagsHelp = "Each field of the form on the page has a flag, which takes the same values; docs/manual.md " +
	"has all of them."

// body has the fields that were given by the file and by flags. now are the present ones, whose environment --env adds
// to.
func (f *specFlags) body(cmd *cobra.Command, now map[string]json.RawMessage) (map[string]any, error) {
	in := make(map[string]any)
	if f.file != "" {
		from, err := readObject(cmd, f.file)
		if err != nil {
			return nil, err
		}
		copyFields(in, from)
	}
	for _, one := range f.fields {
		if !cmd.Flags().Changed(flagName(one.Field)) {
			continue
		}
		value, err := one.json()
		if err != nil {
			return nil, err
		}
		in[one.Name] = value
	}
	if len(f.variables) > 0 {
		return in, f.addVariables(in, now)
	}
	return in, nil
}

// environmentName is the field that --env adds to.
const environmentName = "environment"

func (f *specFlags) addVariables(in map[string]any, now map[string]json.RawMessage) error {
	before, given := in[environmentName]
	if !given {
		before = now[environmentName]
	}
	if err := checkText(environmentName, reflect.ValueOf(before)); err != nil {
		return err
	}
	raw, err := json.Marshal(before)
	if err != nil {
		return fmt.Errorf("encoding the environment: %w", err)
	}
	environment := make(map[string]any)
	numbers := json.NewDecoder(bytes.NewReader(raw))
	numbers.UseNumber() // they stay as they were written
	if err := numbers.Decode(&environment); err != nil {
		return wrongUsage("--environment is no JSON object")
	}
	if environment == nil {
		environment = make(map[string]any)
	}
	for _, variable := range f.variables {
		key, value, ok := strings.Cut(variable, "=")
		if !ok || key == "" {
			return wrongUsage(fmt.Sprintf("%q is no variable; write KEY=VALUE", variable))
		}
		environment[key] = value
	}
	in[environmentName] = environment
	return nil
}

// copyFields adds the fields of a container or template, and nothing else of it.
func copyFields(to map[string]any, from map[string]json.RawMessage) {
	for _, field := range spec.Fields {
		if value, given := from[field.Name]; given {
			to[field.Name] = value
		}
	}
}

func readObject(cmd *cobra.Command, file string) (object map[string]json.RawMessage, err error) {
	var text []byte
	if file == "-" {
		text, err = io.ReadAll(cmd.InOrStdin())
	} else {
		text, err = os.ReadFile(file)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the fields: %w", err)
	}
	if err := json.Unmarshal(text, &object); err != nil {
		return nil, wrongUsage(fmt.Sprintf("--from %s is no JSON object: %v", file, err))
	}
	return object, nil
}

// specRows are the fields of a container or template for people, without those that are empty.
func specRows(raw map[string]json.RawMessage) (rows [][]string) {
	var def spec.Spec
	for _, field := range spec.Fields {
		field.Value.SetJSON(&def, func(v any) bool { return json.Unmarshal(raw[field.Name], v) == nil })
		if text := field.Value.Text(&def); text != "" {
			rows = append(rows, []string{field.Label.String(), text})
		}
	}
	return rows
}
