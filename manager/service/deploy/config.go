package deploy

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/spec"
)

// FieldConfig is the field of errors in kiosc.yaml.
const FieldConfig = "config"

// Limits of kiosc.yaml. Its values are limited after aliases are expanded.
const (
	MaxConfig      = 256 << 10 // bytes
	maxExpanded    = 4 * MaxConfig
	maxConfigDepth = 32
	maxWarnings    = 20
)

// config is the content of kiosc.yaml.
type config struct {
	settings    []setting
	runtime     string
	runtimeLine int
	warnings    []msg.Text
}

// parseConfig checks the syntax, the keys and the notation of the values. It reports all errors together.
func parseConfig(raw []byte) (c config, err error) {
	if len(raw) > MaxConfig {
		return c, configError(msg.New("kiosc.yaml can have up to %s.", msg.Bytes(MaxConfig)))
	}
	text, guessed, err := bundle.ConfigText(raw)
	if err != nil {
		return c, configError(msg.New("The files cannot be deployed: %s.", err))
	}
	if guessed != "" {
		c.warnings = append(c.warnings, guessed)
	}
	root, wrong := document([]byte(text))
	if wrong != "" || root == nil {
		return c, configError(wrong)
	}
	var problems []msg.Text
	r := reader{budget: maxExpanded, lines: yamlLineBreak.Split(text, -1)}
	for key, value := range r.entries(root) {
		if wrong := c.add(&r, key, value); wrong != "" && len(r.problems) == 0 {
			problems = append(problems, atLine(key.Line, wrong))
		}
		if problems, r.problems = append(problems, r.problems...), nil; r.budget < 0 {
			break
		}
	}
	c.warnings = append(c.warnings, r.warnings...)
	return c, configError(append(problems, r.problems...)...)
}

func (c *config) add(r *reader, key, value *yaml.Node) (wrong msg.Text) {
	name := notation.Trim(key.Value)
	at := slices.IndexFunc(spec.Fields, func(f spec.Field) bool { return f.Name == name })
	switch r.field, r.isText = name, false; {
	case name == fieldRuntime:
		if c.runtimeLine = key.Line; json.Unmarshal(r.json(value, 0, 0), &c.runtime) != nil {
			return "The value of \"runtime\" must be the title of a template, such as Streamlit."
		}
		return ""
	case name == fieldBundle:
		return "Each deployment sets the code. Remove this line."
	case at < 0:
		return unknownKey(name)
	}
	kind := spec.Fields[at].Value.Type.Kind()
	r.isText = kind == reflect.String || kind == reflect.Map || name == fieldEnvironment
	if isList := kind == reflect.Map || kind == reflect.Slice || name == fieldEnvironment; isList &&
		name != fieldSecretKeys && r.folded(value) {
		return named(name, "YAML joins these lines into one. Start each of them with a hyphen and a space.")
	}
	s := setting{Field: spec.Fields[at], value: r.json(value, 0, 1), line: key.Line}
	c.settings = append(c.settings, s)
	if wrong = s.apply(new(spec.Spec)); wrong != "" {
		return named(name, wrong)
	}
	if r.commentedOut(key, value) {
		c.warnings = append(c.warnings, atLine(key.Line, named(name, hashValue)))
	}
	switch n, err := strconv.Atoi(notation.Trim(value.Value)); {
	case err != nil || n <= 0:
	case slices.Contains(durationFields, name) && (n < plausibleSeconds || n%roundSeconds != 0):
		r.warn(key, "A number without a unit means seconds. Add a unit, such as 90s, 30m or 8h.")
	case name == "shared_memory" && n < 1<<20: // the other sizes have a higher minimum
		r.warn(key, "A number without a unit means bytes. Add a unit, such as 512 MiB or 2 GiB.")
	}
	return ""
}

// durationFields take seconds, as in the REST API, although forms and flags require a unit.
var durationFields = []string{"max_lifetime", "suspend_after"}

// Nobody means minutes, hours or days by a multiple of roundSeconds from plausibleSeconds on. 1440 is a day in minutes.
const plausibleSeconds, roundSeconds = 1000, 300

// document returns the mapping that a file consists of, or nil if it is empty.
func document(text []byte) (root *yaml.Node, wrong msg.Text) {
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var next yaml.Node
		switch err := decoder.Decode(&next); {
		case errors.Is(err, io.EOF):
			return root, ""
		case err != nil:
			return nil, syntaxError(text, err)
		case len(next.Content) == 0 || next.Content[0].Tag == "!!null":
		case root != nil:
			return nil, atLine(next.Line, "The file must have only one YAML document. Remove the --- line.")
		case next.Content[0].Kind != yaml.MappingNode:
			return nil, atLine(next.Content[0].Line, "Write each setting as name: value, with a space after the colon.")
		default:
			root = next.Content[0]
		}
	}
}

var yamlError = regexp.MustCompile(`^yaml: (?:line (\d+): )?(.*)`)

// pasteErrors come from web pages and chats. The library's messages do not name them.
var pasteErrors = []struct {
	pattern *regexp.Regexp
	wrong   msg.Text
}{
	{regexp.MustCompile(`(?m)^ *[\t\x{a0}][ \t\x{a0}]*[^\s#]|^ *\x{a0}`), wrongIndent},
	{regexp.MustCompile(`(?m)^ *[\w.-]+:\x{a0}`),
		"Replace the non-breaking space after the colon with an ordinary one."},
	{regexp.MustCompile("(?m)^```"), "Remove the lines with backticks, which belong to Markdown."},
	{regexp.MustCompile(`(?m)^ *[\w.-]+: +(?:[“„‘].*: |"[^"\n]*[”“] *$|'[^'\n]*’ *$)`),
		"Replace the typographic quotes with straight ones."},
}

func syntaxError(text []byte, err error) msg.Text {
	for _, e := range pasteErrors {
		if at := e.pattern.FindIndex(text); at != nil {
			return atLine(bytes.Count(text[:at[0]], []byte("\n"))+1, e.wrong)
		}
	}
	line, problem := 1, err.Error() // the library omits the number of the first line
	if m := yamlError.FindStringSubmatch(problem); m != nil {
		line, _ = strconv.Atoi(m[1])
		problem = m[2]
	}
	if strings.HasPrefix(problem, "unknown anchor") { // it would quote a value, which may be a password
		return "kiosc.yaml has a value that starts with *, but no such anchor. Put the value in single quotes."
	}
	return atLine(max(line, 1), msg.New("The YAML is invalid here or in the next lines (%s). Check the indentation, "+
		"and put values with special characters in single quotes.", problem))
}

const wrongIndent msg.Text = "Indent with ordinary spaces, not with tabs or non-breaking spaces."

// synonyms are the names that Docker Compose and the web form suggest.
var synonyms = map[string]string{
	"image":      "repository",
	"name":       "title",
	"port":       "container_port",
	"ports":      "container_port",
	"env":        "environment",
	"secrets":    "environment_secret_keys",
	"memory":     "memory_limit",
	"mem_limit":  "memory_limit",
	"cpu":        "cpu_limit",
	"cpus":       "cpu_limit",
	"shm_size":   "shared_memory",
	"main":       "main_file",
	"mount_path": "bundle_path",
	"template":   fieldRuntime,
}

func unknownKey(name string) msg.Text {
	name = human.Truncate(name, 64)
	typed := strings.NewReplacer("-", "_", " ", "_").Replace(strings.ToLower(name))
	if typed == "project" {
		return "The project is not a setting. Remove this line, and use --project."
	}
	meant, limit := synonyms[typed], min(2, len(typed)/3)
	if meant != "" {
		limit = 0
	}
	for _, f := range append([]spec.Field{{Name: fieldRuntime}}, spec.Fields...) {
		if d := human.Edits(typed, f.Name); d <= limit {
			meant, limit = f.Name, d-1
		}
	}
	if meant == "" {
		return msg.New("\"%s\" is not a setting. The manual's field reference lists them.", name)
	}
	return msg.New("\"%s\" is not a setting. Did you mean %s?", name, meant)
}

func atLine(line int, wrong msg.Text) msg.Text {
	return msg.New("kiosc.yaml, line %s: %s", strconv.Itoa(line), wrong)
}

func named(field string, wrong msg.Text) msg.Text { return msg.Join(": ", msg.Verbatim(field), wrong) }

// configError returns nil if there is no problem.
func configError(problems ...msg.Text) error {
	fields := fault.Fields{}
	for _, p := range problems {
		if p != "" {
			fields.Add(FieldConfig, p)
		}
	}
	return fields.Err()
}
