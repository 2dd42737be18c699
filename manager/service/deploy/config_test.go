package deploy_test

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/bundle"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
	"kiosc/manager/auth"
	"kiosc/manager/service/deploy"
)

func TestConfig_Notations(t *testing.T) {
	s := newSite(t)
	in := s.input("", "index.html", "")
	in.DryRun = true
	const variables = `"MAIN_FILE":"__KIOSC_MAIN_FILE__"}`
	for _, row := range []struct{ config, field, want string }{
		{"memory_limit: 2 GiB", "memory_limit", "2147483648"},
		{"memory_limit: 2147483648", "memory_limit", "2147483648"},
		{"memory_limit:", "memory_limit", "0"},
		{"cpu_limit: 0,5", "cpu_limit", "0.5"},
		{"max_lifetime: 8h", "max_lifetime", "28800"},
		{"max_lifetime: 3600", "max_lifetime", "3600"},
		{"gpus: all", "gpus", `"all"`},
		{"repository: nginx\ntag: 1.10", "tag", `"1.10"`},
		{"title: 2026-01-02", "title", `"2026-01-02"`},
		{"title: no", "title", `"no"`},
		{"bar: no", "bar", "false"},
		{"bar: Yes", "bar", "true"},
		{"labels: {year: 2026, ok: true}", "labels", `{"ok":"true","year":"2026"}`},
		{"labels:\n- a=b", "labels", `{"a":"b"}`},
		{"volumes:\n- data: /data\n- cache: /cache", "volumes", `{"cache":"/cache","data":"/data"}`},
		{"volumes: |\n  data:/data\n", "volumes", `{"data":"/data"}`},
		{"constraints: [node.labels.gpu == true]", "constraints", `["node.labels.gpu == true"]`},
		{"command: [serve, a b, 80]", "command", `"serve 'a b' 80"`},
		{"command: >\n  serve\n  --all\n", "command", `"serve --all"`},
		{"environment:\n  A: true\n  B: 007\n  C:\n  D: [1, x]", "environment",
			`{"A":"true","B":"007","C":"","D":[1,"x"],` + variables},
		{"environment:\n  - A=b=c # comment", "environment", `{"A":"b=c",` + variables},
		{"environment: |\n  A=1\n", "environment", `{"A":"1",` + variables},
		{"title: &t Atlas\nenvironment: {A: *t}", "environment", `{"A":"Atlas",` + variables},
		{"environment:\n", "environment", "{" + variables},
		{`{"title": "JSON", "container_port": 81}`, "container_port", "81"},
		{"\ufeff---\r\ntitle: Windows\r\n...\r\n", "title", `"Windows"`},
		{"title: Gr\xf6\xdfe", "title", `"Größe"`},
		{"title: “My App”", "title", `"My App"`},
		{"title: “Omics” and “more”", "title", `"“Omics” and “more”"`},
		{"title: '“Atlas”'", "title", `"“Atlas”"`},
		{"memory_limit: „2 GiB“", "memory_limit", "2147483648"},
		{"environment:\n  A: \u00a0x\u200b\n  B: ‘#f00’\n  C: no\n  D: 1.10", "environment",
			`{"A":"x","B":"#f00","C":"no","D":"1.10",` + variables},
		{`main_file: .\index.html`, "main_file", `"index.html"`},
		{"# only a comment\n---\n", "title", `"App"`},
	} {
		in.Config = row.config
		r, err := s.try(in)
		require.NoError(t, err, "%s: %s", row.config, problems(err))
		for _, f := range spec.Fields {
			if got, _ := json.Marshal(f.Value.JSON(&r.Spec)); f.Name == row.field {
				assert.JSONEq(t, row.want, string(got), row.config)
			}
		}
	}
}

func TestConfig_WarnsOfLikelyMisreadings(t *testing.T) {
	s := newSite(t)
	in := s.input("", "index.html", "")
	in.DryRun = true
	for config, want := range map[string]string{
		"max_lifetime: 24":                           "line 1: max_lifetime: A number without a unit means seconds",
		"suspend_after: '30'":                        "line 1: suspend_after: A number without a unit means seconds",
		"description: #1 in Berlin":                  "line 1: description: The value is empty",
		"title: Gr\xf6\xdfe":                         "read as Windows-1252",
		"max_lifetime: 1440":                         "means seconds",
		"shared_memory: 8192":                        "means bytes",
		"title: Sample #3":                           "line 1: title: The value ends before the #",
		"environment:\n  P: abc #123":                "line 2: environment: The value ends before the #",
		"title: A\u00a0# note":                       "The comment is part of the value",
		"title: “A”":                                 "typographic quotes around the value were removed",
		"environment: {A: a\u00a0b}":                 "invisible character",
		"environment: {A: –verbose}":                 "typographic dash",
		"environment:\n  A: ${KEY}":                  "does not expand shell variables",
		"environment:\n- A=\"b c\"":                  "quotes after = are part of the value",
		"environment: {NA: NULL}":                    "mean no value",
		`environment: {A: "C:\temp"}`:                "Put a Windows path in single quotes",
		`environment: {A: "\t", B: null, C: '${X}'}`: "",
		"title: A # note\nmemory_limit: 1g #note":    "",
		"environment:\n  A: mode=\"b\"":              "",
		"environment: A=\"b c\"":                     "",
		"# a\u2028# b\nenvironment: A=x\n":           "",
		"max_lifetime: 24s":                          "",
		"max_lifetime: 3600":                         "",
		"environment: #x\n  A: # optional":           "",
	} {
		in.Config = config
		r, err := s.try(in)
		require.NoError(t, err, problems(err))
		if want == "" {
			assert.Empty(t, r.Warnings, config)
		} else if assert.Len(t, r.Warnings, 1, config) {
			assert.Contains(t, r.Warnings[0].String(), want)
		}
	}
}

// An older CLI takes a misnamed control file for an ordinary one, and lists it with the files to publish.
func TestDeploy_RefusesTheIndexOfAClientThatOverlookedAControlFile(t *testing.T) {
	s := newSite(t)
	empty := oci.BlobOf(nil).Digest
	for name, refused := range map[string]bool{".kioscignore.txt": true, "data/.Kioscignore": true, ".kioscignore": true,
		"KIOSC.YAML": true, "kiosc copy.yaml": true, ".kioscignore~": false, "kiosc.yaml.example": false} {
		index, err := bundle.NewIndex([]bundle.File{{Path: "index.html", Digest: empty}, {Path: name, Digest: empty}})
		require.NoError(t, err, "stored bundles stay valid")
		var stream bytes.Buffer
		w := tar.NewWriter(&stream)
		require.NoError(t, w.WriteHeader(&tar.Header{Name: "index.json", Size: int64(len(index.Encode()))}))
		_, err = w.Write(index.Encode())
		require.NoError(t, errors.Join(err, w.Close()))

		_, dryRun := s.try(deploy.Input{Title: "App", Runtime: "static", Config: "main_file: index.html", DryRun: true,
			Local: &deploy.LocalFolder{Index: index}})
		_, plan := s.Service.Bundles.Plan(t.Context(), auth.Operator(), s.Project, "", bytes.NewReader(index.Encode()))
		_, upload := s.Service.Bundles.UploadChanges(t.Context(), auth.Operator(), s.Project, "", &stream)
		for _, err := range []error{dryRun, plan, upload} {
			if refused {
				assert.Contains(t, problems(err), name)
			} else {
				assert.NoError(t, err, problems(err))
			}
		}
	}
}

func TestDeploy_WarnsAClientThatMayHaveMisreadTheIgnoreFile(t *testing.T) {
	s := newSite(t)
	index, err := bundle.NewIndex([]bundle.File{{Path: "Größe.html", Digest: oci.BlobOf(nil).Digest}})
	require.NoError(t, err)
	for _, checked := range []bool{false, true} {
		r, err := s.try(deploy.Input{Title: "App", Runtime: "static", Config: "main_file: Größe.html", DryRun: true,
			Local: &deploy.LocalFolder{Index: index, IgnoreChecked: checked}})
		require.NoError(t, err, problems(err))
		require.Equal(t, !checked, strings.Contains(fmt.Sprint(r.Warnings), "Update the CLI"))
	}
}

// TestConfig_HoldsEveryField restates all settings of an app as the REST API shows them.
func TestConfig_HoldsEveryField(t *testing.T) {
	s := newSite(t)
	in := s.input("labels: {a: b}\nmax_lifetime: 90m\ncpu_limit: 1.5\ndescription: Text", "app.py", streamlit)
	_, c := s.deploy(in)
	in.Config = ""
	for _, f := range spec.Fields {
		if value, _ := json.Marshal(f.Value.JSON(&c.Spec)); f.Name != "bundle" {
			in.Config += fmt.Sprintf("%s: %s\n", f.Name, value)
		}
	}
	r, _ := s.deploy(in)
	require.Empty(t, r.Differences)
}

func TestConfig_Errors(t *testing.T) {
	s := newSite(t)
	in := s.input("", "index.html", "")
	laughs := "environment:\n  a0: &a0 [x, x, x, x, x, x, x, x]\n"
	for i := 1; i < 20; i++ {
		laughs += fmt.Sprintf("  a%d: &a%d [%s]\n", i, i, strings.Repeat(fmt.Sprintf("*a%d,", i-1), 8))
	}
	for config, want := range map[string]string{
		"title: A\nmemory_limt: 1g":    `line 2: "memory_limt" is not a setting. Did you mean memory_limit?`,
		"Memory-Limit: 1g":             "Did you mean memory_limit?",
		"image: nginx":                 "Did you mean repository?",
		"frobnicate: 1":                `"frobnicate" is not a setting. The manual`,
		"project: Mice":                "use --project",
		"bundle: x":                    "Each deployment sets the code",
		"bar: maybe\ngpus: some":       `line 1: bar: Enter true or false.","kiosc.yaml, line 2: gpus: Enter a number`,
		"\n\ncontainer_port: 70000":    "line 3: container_port: Ensure this value is between 1 and 65535.",
		"memory_limit: 512":            "line 1: memory_limit: Docker needs a limit of at least 6 MiB.",
		"title: [a, b]":                "line 1: title: Expected a single value.",
		"runtime: [a]":                 "line 1: The value of \"runtime\" must be",
		"volumes: {a: [b]}":            "line 1: volumes: Expected indented lines",
		"environment: [A]":             "line 1: environment: List each variable once",
		"title: A\ntitle: B":           `line 2: "title" is listed twice.`,
		"labels:\n  a: b\n  a: c":      `line 3: "a" is listed twice.`,
		"labels:\n\ta: b":              "line 2: Indent with ordinary spaces",
		"labels:\n\u00a0\u00a0a: b":    "line 2: Indent with ordinary spaces",
		"bar: on\ntitle:\u00a0A":       "line 2: Replace the non-breaking space",
		"```yaml\ntitle: A\n```":       "line 1: Remove the lines with backticks",
		"bar: on\n\u00a0\ninit: on":    "line 2: Indent with ordinary spaces",
		"title:A":                      "line 1: Write each setting as name: value",
		"bar: on\ntitle: Mice: a list": "line 2: The YAML is invalid",
		"title: A\n---\ntitle: B":      "line 2: The file must have only one YAML document.",
		"environment:\n  P: !hunter2":  "line 2: Put a value that starts with ! or",
		"environment:\n  P: &hunter2":  "line 2: Put a value that starts with ! or",
		"environment:\n  P: *hunter2":  "a value that starts with *",
		"environment:\n  P: #hunter2":  "line 2: The value is empty, because # starts a comment",
		"environment:\n  P: {hunter2}": "line 2: Put a value that starts with {",
		"environment:\n  a=1\n  b=2":   "line 1: environment: YAML joins these lines",
		"volumes:\n  a:/x\n  b:/y":     "line 1: volumes: YAML joins these lines",
		"title: “Mice: a list”":        "line 1: Replace the typographic quotes",
		"title: \"Mice”\nbar: on":      "line 1: Replace the typographic quotes",
		`{\rtf1 title: A}`:             "kiosc.yaml is not plain text",
		"environment: {<<: {A: b}}":    "Merge keys are not supported",
		`title: "a\0"`:                 "null character",
		"environment: &e {A: *e}":      "too large or nested too deeply",
		laughs:                         "too large or nested too deeply",
		"environment_secret_keys: KEY": `line 1: environment_secret_keys: Secret key "KEY" is not in environment`,

		strings.Repeat("#", deploy.MaxConfig+1): "kiosc.yaml can have up to",
	} {
		in.Config = config
		got := s.refused(in)
		assert.Contains(t, got, want, "%.100s", config)
		require.NotContains(t, got, "hunter2")
	}
}
