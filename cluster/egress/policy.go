// Package egress defines a project's egress policy: the destinations outside the project that its apps may connect to.
//
// Invariants:
//   - A Policy holds its rules in canonical form, so stored policies do not depend on the parser's version.
//   - The zero Policy is open. A rule that cannot be parsed allows nothing.
package egress

import (
	"slices"
	"strings"

	"kiosc/cluster/msg"
)

const (
	// MaxRules limits the entries of an allow list.
	MaxRules = 100
	// MaxRuleLength limits a rule in canonical form, in bytes.
	MaxRuleLength = 280
	// maxText limits the input of Parse, in bytes.
	maxText = 64 << 10
)

// The modes of a policy. Open and None are also the text of a policy.
const (
	Open      = "open"
	None      = "none"
	AllowList = "allow"
)

// Policy is open, or restricted to the destinations in Allow.
type Policy struct {
	Restricted bool `cbor:",omitempty"`
	// Allow has the results of Rule.String.
	Allow []string `cbor:",omitempty"`
}

// Parse reads "open", "none", or rules that are separated by commas, semicolons, spaces or line breaks. It drops
// what surrounds a pasted destination, and rejects text that could mean different destinations.
func Parse(text string) (Policy, error) {
	entries, err := entriesOf(text)
	if err != nil {
		return Policy{}, err
	}
	if len(entries) == 0 {
		return Policy{}, msg.Error("Enter open, none, or destinations such as example.org:443.")
	}
	p := Policy{Restricted: true}
	var last Rule
	for _, entry := range entries {
		mode := strings.ToLower(entry.text)
		if mode == Open || mode == None {
			if len(entries) > 1 {
				return Policy{}, msg.Error(msg.New("The policy %s cannot be combined with destinations.", mode))
			}
			return Policy{Restricted: mode == None}, nil
		}
		if ports, bad := parsePorts(entry.text); bad == nil && entry.continues && !last.Ports.All() {
			last.Ports = ports
			err = last.checkPorts(entry.text)
		} else {
			last, err = parseTyped(entry.text)
		}
		if err == nil {
			p, err = p.With(last.String())
		}
		if err != nil {
			return Policy{}, err
		}
	}
	return p, nil
}

var errTooMany = msg.Error(msg.New("An allow list can have at most %d entries. Use wildcards or CIDR ranges to "+
	"shorten it.", MaxRules))

// With returns the restricted policy that also has a rule, which must be in canonical form.
func (p Policy) With(rule string) (Policy, error) {
	if slices.Contains(p.Allow, rule) {
		return p, nil
	}
	more := Policy{Restricted: true, Allow: append(slices.Clone(p.Allow), rule)}
	return more, more.Validate()
}

// Validate checks the limits of a stored policy. Apply calls it, so its results must never change.
func (p Policy) Validate() error {
	switch {
	case len(p.Allow) > MaxRules:
		return errTooMany
	case len(p.Allow) > 0 && !p.Restricted:
		return msg.Error("An open policy has no allow list.")
	case slices.ContainsFunc(p.Allow, func(rule string) bool { return rule == "" || len(rule) > MaxRuleLength }):
		return msg.Error("An entry of the allow list is empty or too long.")
	}
	return nil
}

// Mode returns Open, None or AllowList.
func (p Policy) Mode() string {
	switch {
	case !p.Restricted:
		return Open
	case len(p.Allow) == 0:
		return None
	}
	return AllowList
}

// String returns the text that Parse reads.
func (p Policy) String() string {
	if mode := p.Mode(); mode != AllowList {
		return mode
	}
	return strings.Join(p.Allow, ", ")
}

// Equal reports whether two policies have the same rules in the same order.
func (p Policy) Equal(other Policy) bool {
	return p.Restricted == other.Restricted && slices.Equal(p.Allow, other.Allow)
}

// Rules returns the allow list, without the entries that this version cannot parse.
func (p Policy) Rules() (rules []Rule) {
	for _, entry := range p.Allow {
		if r, err := ParseRule(entry); err == nil {
			rules = append(rules, r)
		}
	}
	return rules
}
