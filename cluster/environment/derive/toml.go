package derive

import (
	"errors"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// maxKeyPairs limits the time of the decoder, which compares each key of a table with the earlier ones.
const maxKeyPairs = 20_000_000

func (p *planner) decodeTOML(file, text string, into any) bool {
	if keyPairs([]byte(text)) > maxKeyPairs {
		p.fail(position{file: file}, "A table has too many keys. Remove those that the app does not need.")
		return false
	}
	err := toml.Unmarshal([]byte(text), into)
	if err != nil {
		at := position{file: file}
		if syntax, ok := errors.AsType[*toml.DecodeError](err); ok {
			at.line, _ = syntax.Position()
		}
		p.failSyntax(at, "TOML")
	}
	return p.err == nil
}

// keyPairs estimates the comparisons. Syntax errors are left to the decoder.
func keyPairs(text []byte) (pairs int) {
	var parser unstable.Parser
	parser.Reset(text)
	tables, keys := map[string]bool{}, 0
	for parser.NextExpression() {
		if node := parser.Expression(); node.Kind == unstable.KeyValue {
			keys++
			pairs += keys + inlinePairs(node.Value())
		} else {
			var name []byte
			for parts := node.Key(); parts.Next(); {
				name = append(append(name, '.'), parts.Node().Data...)
			}
			tables[string(name)], keys = true, 0
			pairs += len(tables)
		}
	}
	return pairs
}

func inlinePairs(node *unstable.Node) (pairs int) {
	keys := 0
	for children := node.Children(); children.Next(); {
		if node.Kind == unstable.InlineTable {
			keys++
		}
		pairs += keys + inlinePairs(children.Node())
	}
	return pairs
}
