package state_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/validate"
)

var update = flag.Bool("update", false, "regenerate the table of fields in docs/container-fields.md")

// full is what forms say of a container that has everything.
var full = map[string]string{
	"bundle": "sha256:" + strings.Repeat("a", 64), "bundle_path": "/srv/code", "main_file": "app.py",
	"lock_file": "requirements.txt", "install_command": "pip install", "detect": "app.py",
	"packages_updated": "2026-01-02T03:04:05Z",
	"title":            "App", "description": "An app", "repository": "nginx", "tag": "1", "container_port": "8080",
	"container_path": "start/",
	"heartbeat_url":  "health", "timeout": "30", "environment": `{"K":"<masked>","L":[1,2.50]}`,
	"environment_secret_keys": "K",
	"command":                 "run", "max_retries": "2", "inactivity_threshold": "3", "inactivity_minutes": "45",
	"keep_prefix": "true",
	"constraints": "node.name == a\nnode.labels.b != c", "cpu_reservation": "0.5", "cpu_limit": "2",
	"memory_reservation": "100 MiB",
	"memory_limit":       "1536 MiB", "pull_policy": "always", "shared_memory": "1 GiB", "gpus": "all",
	"volumes":      "a:/a\nb:/b",
	"data_mounts":  "genomes/hg38:/genomes\nimages:/images",
	"max_lifetime": "1h30m", "read_only_root": "true", "labels": "stage=test=1\nteam=genomics",
	"protocol": "https", "forward_email": "true", "shinyproxy_headers": "true", "bar": "true", "instances": "per user",
	"max_instances": "5", "min_instances": "1", "replicas": "2", "seats": "3",
	"end_at_logout": "true", "parameters": "k=number 1 10\ntable=file", "entrypoint": "sh -c", "init": "true",
	"suspend_after": "5m",
	"auto_restore":  "true", "snapshot_pause": "true", "volume_limit": "10 GiB", "layer_limit": "2 GiB",

	"ignore_snapshot_defaults": "true",

	"registry_user": "robot", "registry_password": "<masked>",
}

// TestFields_HaveAllOfASpec sets each field by its text, and again by its JSON. A field of Spec without a row in
// the table stays empty.
func TestFields_HaveAllOfASpec(t *testing.T) {
	var def, again spec.Spec
	for _, f := range spec.Fields {
		require.Contains(t, full, f.Name)
		require.Empty(t, f.Value.SetText(&def, full[f.Name]), f.Name)
	}
	def.Tidy()
	own := def
	own.Replicas, own.Seats, own.MinInstances = 0, 0, 0 // which don't go with own instances
	require.NoError(t, own.Validate(state.KnownLevel))
	for i := range reflect.TypeFor[spec.Spec]().NumField() {
		require.False(t, reflect.ValueOf(def).Field(i).IsZero(), "%s has no row in Fields",
			reflect.TypeFor[spec.Spec]().Field(i).Name)
	}
	for _, f := range spec.Fields {
		if f.Name != "environment" { // whose text is indented
			require.Equal(t, full[f.Name], f.Value.Text(&def))
		}
		text, err := json.Marshal(f.Value.JSON(&def))
		require.NoError(t, err)
		f.Value.SetJSON(&again, func(v any) bool { return json.Unmarshal(text, v) == nil })
	}
	again.Tidy()
	require.JSONEq(t, string(def.Environment), string(again.Environment))
	again.Environment = def.Environment
	require.Equal(t, def, again)
}

func TestLabels(t *testing.T) {
	for text, wrong := range map[string]string{"team": "Enter each label as name=value, such as team=genomics.",
		"a=1\n\n a = 2": "The label a is listed twice. Remove one entry."} {
		require.Equal(t, wrong, labels.Value.SetText(new(spec.Spec), text).String())
	}
	many := make(map[string]string)
	for i := range spec.MaxLabels + 1 {
		many[fmt.Sprint("n", i)] = ""
	}
	const badName = "A label name can contain only letters, digits, dots, hyphens and underscores, up to 256 " +
		"characters: "
	for wrong, set := range map[string]map[string]string{
		"An app can have at most 32 labels.": many,
		badName + "my team":                  {"my team": "x"},
		badName:                              {"": "x"},
		"The value of the label team exceeds 256 characters.":     {"team": strings.Repeat("x", validate.MaxLabel+1)},
		"The value of the label team cannot contain line breaks.": {"team": "a\nb=c"},
	} {
		def := container("c1").Spec
		def.Labels = set
		var refused *fault.Error
		require.ErrorAs(t, def.Validate(state.KnownLevel), &refused, wrong)
		require.Len(t, refused.Fields, 1)
		require.Equal(t, []string{wrong}, msg.Strings(refused.Fields["labels"]))
	}
	def := spec.Spec{Labels: map[string]string{"team": "genomics", "old": ""}}
	for label, has := range map[string]bool{"team=genomics": true, "team": true, "old=": true, "team=": false,
		"team=geno": false, "genomics": false, "": false} {
		require.Equal(t, has, def.Labelled(label), label)
	}
}

var labels, dataMounts = fieldOf("labels"), fieldOf("data_mounts")

func fieldOf(name string) spec.Field {
	return spec.Fields[slices.IndexFunc(spec.Fields, func(f spec.Field) bool { return f.Name == name })]
}

// TestFeatureLevel_OfANewField has commands with labels wait until all managers know labels.
func TestFeatureLevel_OfANewField(t *testing.T) {
	for _, set := range []map[string]string{nil, {"team": "genomics"}} {
		spec := container("c1").Spec
		spec.Labels = set
		for _, c := range []state.Command{&state.ContainerCreated{Container: state.FlatContainer{Spec: spec}},
			&state.ContainerUpdated{Spec: spec},
			&state.TemplateCreated{Template: state.Template{Spec: spec}}, &state.TemplateUpdated{Spec: spec}} {
			want := state.FeatureLevel(0)
			if set != nil {
				want = labels.Since
			}
			require.Equal(t, want, state.LevelOf(c), "%T", c)
			raw, err := state.Encode(c)
			require.NoError(t, err)
			require.Equal(t, set != nil, strings.Contains(string(raw), "Labels"), "without labels it reads as before")
		}
	}
	require.LessOrEqual(t, labels.Since, state.KnownLevel)
}

const (
	tableBegins = "<!-- The table is made from cluster/spec/fields.go: go test ./cluster/state -run Manual " +
		"-update -->\n"
	tableEnds = "<!-- The table ends. -->\n"
)

// TestManualHasTheTableOfFields keeps the manual up to date.
func TestManualHasTheTableOfFields(t *testing.T) {
	const path = "../../docs/container-fields.md"
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	before, rest, begins := strings.Cut(string(text), tableBegins)
	table, after, ends := strings.Cut(rest, tableEnds)
	require.True(t, begins && ends, "the manual has no place for the table")
	var want strings.Builder
	want.WriteString("| Field | In REST | Meaning |\n|---|---|---|\n")
	for _, f := range spec.Fields {
		name := "`" + f.Name + "`"
		if f.Value.Limits != "" {
			name += ": " + f.Value.Limits
		}
		fmt.Fprintf(&want, "| %s | %s | %s |\n", f.Label, name, strings.TrimSpace(f.Help.String()+" "+f.About))
	}
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(before+tableBegins+want.String()+tableEnds+after), 0o644))
		return
	}
	require.Equal(t, want.String(), table, "go test ./cluster/state -run Manual -update")
}

func TestInactivityThreshold_HighValuesNeedLevel6(t *testing.T) {
	def := container("c1").Spec
	def.InactivityDays = 3651
	require.EqualValues(t, 6, state.LevelOf(&state.ContainerUpdated{Spec: def}))
	require.Error(t, def.Validate(5), "as in earlier releases")
	require.NoError(t, def.Validate(6))
}

func TestRegistryPassword_NeverEntersTheStateInPlainText(t *testing.T) {
	def := container("c1").Spec
	def.RegistryUser, def.RegistryPassword = "robot", "s3cret"
	require.Error(t, def.Validate(state.KnownLevel))
	require.Error(t, def.ValidateTemplate(state.KnownLevel))
	require.Equal(t, "s3cret", def.TakeRegistryPassword())
	require.NoError(t, def.Validate(state.KnownLevel))
	require.EqualValues(t, 6, state.LevelOf(&state.ContainerUpdated{Spec: def}))
}
