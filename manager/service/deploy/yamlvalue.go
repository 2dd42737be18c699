package deploy

import (
	"bytes"
	"encoding/json"
	"iter"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

// reader converts YAML to JSON, and stops expanding aliases when its budget of bytes is used up.
type reader struct {
	budget   int
	problems []msg.Text
	warnings []msg.Text
	lines    []string // of the file
	// field is the setting that is being read, and isText whether its values are free text.
	field  string
	isText bool
	// isItem means that the scalar that is being read is an item of a list.
	isItem bool
}

const hashValue msg.Text = "The value is empty, because # starts a comment. Put the value in single quotes, or add a " +
	"space after the #."

const bracedValue msg.Text = "Put a value that starts with { in single quotes."

var startsWithHash = regexp.MustCompile(`^[^#]*:\s+#[^\s#]`)

// commentedOut reports whether YAML has read a value such as #ff0000 as a comment.
func (r *reader) commentedOut(key, value *yaml.Node) bool {
	return value.Tag == "!!null" && value.Value == "" && key.Line <= len(r.lines) &&
		startsWithHash.MatchString(r.lines[key.Line-1])
}

func (r *reader) fail(n *yaml.Node, wrong msg.Text) {
	r.problems = append(r.problems, atLine(n.Line, wrong))
}

// entries yields the valid keys of a mapping, with their values.
func (r *reader) entries(mapping *yaml.Node) iter.Seq2[*yaml.Node, *yaml.Node] {
	return func(yield func(key, value *yaml.Node) bool) {
		seen := make(map[string]bool)
		for pair := range slices.Chunk(mapping.Content, 2) {
			key := pair[0]
			if r.budget < 0 {
				return
			}
			switch r.budget -= len(key.Value); {
			case key.Kind != yaml.ScalarNode:
				r.fail(key, bracedValue)
			case key.Tag == "!!merge":
				r.fail(key, "Merge keys are not supported. Repeat the values.")
			case strings.HasPrefix(key.Value, "\u00a0"):
				r.fail(key, wrongIndent)
			case seen[notation.Trim(key.Value)]:
				r.fail(key, msg.New("\"%s\" is listed twice. Remove one entry.", human.Truncate(key.Value, 64)))
			case !yield(key, pair[1]):
				return
			}
			seen[notation.Trim(key.Value)] = true
		}
	}
}

// json converts a value. Down to textDepth, scalars stay text as written: the tag 1.10 is not the number 1.1, and the
// field decides what "no" means.
func (r *reader) json(n *yaml.Node, depth, textDepth int) json.RawMessage {
	null := json.RawMessage("null")
	if r.budget < 0 {
		return null
	}
	if r.budget -= len(n.Value) + 8; r.budget < 0 || depth > maxConfigDepth {
		r.budget = -1
		r.fail(n, "The value is too large or nested too deeply. Use fewer aliases.")
		return null
	}
	var parts [][]byte
	switch n.Kind {
	case yaml.AliasNode:
		return r.json(n.Alias, depth, textDepth)
	case yaml.SequenceNode:
		for _, item := range n.Content {
			// A list of single pairs, as in "- name: value", stands for a mapping.
			itemDepth := textDepth
			if depth == 0 && item.Kind == yaml.MappingNode {
				itemDepth++
			}
			r.isItem = item.Kind == yaml.ScalarNode
			parts = append(parts, r.json(item, depth+1, itemDepth))
			r.isItem = false
		}
		return slices.Concat([]byte("["), bytes.Join(parts, []byte(",")), []byte("]"))
	case yaml.MappingNode:
		for key, value := range r.entries(n) {
			if r.commentedOut(key, value) { // a password would silently become empty
				r.fail(key, hashValue)
			} else if inBraces(value) {
				r.fail(key, bracedValue)
			}
			parts = append(parts, slices.Concat(quoted(key.Value), []byte(":"), r.json(value, depth+1, textDepth)))
		}
		return slices.Concat([]byte("{"), bytes.Join(parts, []byte(",")), []byte("}"))
	}
	switch {
	case !strings.HasPrefix(n.Tag, "!!") || n.Tag == "!!binary" || n.Anchor != "" && n.Value == "":
		// A password such as !abc or &abc would silently become empty.
		r.fail(n, "Put a value that starts with ! or & in single quotes.")
	case !human.ValidText(n.Value):
		r.fail(n, "A value cannot contain a null character.")
	case n.Tag == "!!null" && (n.Value != "" || depth != textDepth):
		if r.isText && depth <= textDepth && n.Value != "" && n.Value != "null" {
			r.warn(n, "In YAML, ~ and NULL mean no value. To keep the text, put it in single quotes.")
		}
		return null
	case depth > textDepth && n.Tag != "!!str" && json.Valid([]byte(n.Value)):
		return json.RawMessage(n.Value)
	}
	return quoted(r.text(n))
}

func quoted(text string) json.RawMessage {
	raw, _ := json.Marshal(text) // a string always encodes
	return raw
}
