package spec

import (
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/validate"
)

// MaxConstraints is how many conditions a container may put on its node.
const MaxConstraints = 16

// Constraint is one condition that a node must meet to have a container, as in Docker Swarm: node.id, node.name or
// node.labels.KEY, then == or !=, then the value. A missing label equals no value.
type Constraint struct {
	Key   string // id, name, or labels.KEY
	Equal bool
	Value string
}

var errConstraint = msg.Error("use the form node.labels.gpu == true, node.name != host-1 or node.id == …")

// ParseConstraint reads a constraint's text.
func ParseConstraint(text string) (c Constraint, err error) {
	left, right, ok := strings.Cut(text, "==")
	c.Equal = ok
	if !ok {
		if left, right, ok = strings.Cut(text, "!="); !ok {
			return c, errConstraint
		}
	}
	c.Key, ok = strings.CutPrefix(strings.TrimSpace(left), "node.")
	c.Value = strings.TrimSpace(right)
	label, labelled := strings.CutPrefix(c.Key, "labels.")
	switch {
	case !ok, c.Value == "", len(c.Value) > validate.MaxLabel, strings.ContainsAny(c.Value, "=!\r\n\x00"):
		return c, errConstraint
	case labelled && !validate.LabelKey(label), !labelled && c.Key != "id" && c.Key != "name":
		return c, errConstraint
	}
	return c, nil
}

// Met reports whether a node meets the condition.
func (c Constraint) Met(id, name string, labels map[string]string) bool {
	var value string
	has := true
	switch label, labelled := strings.CutPrefix(c.Key, "labels."); {
	case labelled:
		value, has = labels[label]
	case c.Key == "id":
		value = id
	default:
		value = name
	}
	return (has && value == c.Value) == c.Equal
}
