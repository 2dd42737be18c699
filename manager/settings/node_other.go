//go:build !linux

package settings

// Nodes need Linux, so there are no node settings, no rules between them and no first start.
type nodeValues struct{}

var rules []rule

func (v *Values) first() bool { return false }

func (v *Values) table() []Section { return v.tableOfCommands() }

func (v *Values) tableOfCommands() []Section {
	return []Section{{Of: Command, Settings: []Setting{v.dataDir()}}, v.commands()}
}
