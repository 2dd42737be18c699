package webui

import (
	"hash/fnv"
	"slices"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/egress"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/manager/service/projects"
)

// policyForm edits an egress policy and one checkbox, for a project or the site.
type policyForm struct {
	// Mode is projects.DefaultEgress or a mode of egress.Policy.
	Mode  string
	Modes []policyMode
	List  field
	Check field
	// Seen and SeenCheck carry the stored settings through the browser, to detect a stale form.
	Seen      string
	SeenCheck bool
	// Error is why the form came back; empty for none.
	Error msg.Text

	// listed are the entries that the form starts with.
	listed []string
}

type policyMode struct {
	Value       string
	Label, Help msg.Text
	// Rules are shown below the help.
	Rules []string
}

// policyModes avoid the label "Open", which is translated as a verb.
var policyModes = []policyMode{
	{
		Value: egress.Open,
		Label: "Open (unrestricted)",
		Help:  "Apps can connect to any destination except protected ones, such as their Docker host.",
	},
	{
		Value: egress.None,
		Label: "None (isolated)",
		Help:  "Apps cannot connect to anything outside their project.",
	},
	{
		Value: egress.AllowList,
		Label: "Allow list",
		Help:  "Apps can connect only to the listed destinations.",
	},
}

// modeOf describes a policy.
func modeOf(p egress.Policy) policyMode {
	mode := policyModes[slices.IndexFunc(policyModes, func(m policyMode) bool { return m.Value == p.Mode() })]
	mode.Rules = p.Allow
	return mode
}

// newPolicyForm starts with the policy in force. The list of an inherited policy is there to be adapted.
func newPolicyForm(p egress.Policy, inherited bool, check field, checked bool) policyForm {
	f := policyForm{
		Mode:      p.Mode(),
		Modes:     policyModes,
		Check:     check,
		SeenCheck: checked,
		listed:    p.Allow,
		List: field{
			Name:  "allow",
			Label: "Allowed destinations (one per line)",
			Kind:  "area",
			Rows:  min(max(4, len(p.Allow)+2), 16),
			Value: strings.Join(p.Allow, "\n"),
			Help: "Enter host names, wildcards, IP addresses or CIDR ranges, such as pypi.org:443, " +
				"*.example.org:443 or 192.0.2.0/24:8000-8100. An entry without a port allows all ports.",
		},
	}
	if inherited {
		f.Mode = projects.DefaultEgress
	}
	sum := fnv.New64a()
	sum.Write([]byte(f.Mode + " " + p.String()))
	f.Seen = strconv.FormatUint(sum.Sum64(), 36)
	f.Check.Kind = "check"
	f.check(checked)
	return f
}

func (f *policyForm) check(on bool) {
	if f.Check.Value = ""; on {
		f.Check.Value = "true"
	}
}

var errStalePolicy = fault.New(fault.Conflict, "Nothing was saved, because the egress policy changed after you "+
	"opened this page. Compare your entries with the current policy, then save again.")

// read keeps what was entered. checked is nil unless the user toggled the checkbox, so a stale form cannot revert it.
func (f *policyForm) read(c *fiber.Ctx) (policy *string, checked *bool, err error) {
	f.Mode = strings.Clone(c.FormValue("mode"))
	f.List.Value = strings.ReplaceAll(strings.Clone(c.FormValue(f.List.Name)), "\r\n", "\n")
	if on := c.FormValue(f.Check.Name) != ""; on != (c.FormValue("seen_check") == "true") {
		checked = &on
		f.check(on)
	}
	if seen := c.FormValue("seen"); seen != "" && seen != f.Seen {
		return nil, nil, errStalePolicy
	}
	text, err := f.policy()
	return &text, checked, err
}

// policy returns the text of the selected policy.
func (f *policyForm) policy() (string, error) {
	entries := notation.List(f.List.Value)
	switch {
	case !slices.ContainsFunc(f.Modes, func(m policyMode) bool { return m.Value == f.Mode }):
		return "", fault.New(fault.Invalid, "Select an egress policy.")
	case f.Mode != egress.AllowList && len(entries) > 0 && !slices.Equal(entries, f.listed):
		return "", fault.Field(f.List.Name, "The selected policy would discard this list. Select “Allow list” to "+
			"apply it, or clear the list.")
	case f.Mode != egress.AllowList:
		return f.Mode, nil
	case len(entries) == 0:
		return "", fault.Field(f.List.Name, "Enter at least one destination, or select another policy.")
	}
	p, err := egress.Parse(f.List.Value)
	switch {
	case err != nil:
		return "", fault.Field(f.List.Name, msg.OfError(err))
	case p.Mode() != egress.AllowList: // "open" in the list must not lift the restriction
		return "", fault.Field(f.List.Name, msg.New("“%s” is a policy, not a destination. Select the policy above.",
			p.Mode()))
	}
	return p.String(), nil
}

// refused puts an error into the form, unless it needs a page of its own.
func (f *policyForm) refused(c *fiber.Ctx, err error) (status int, show bool) {
	status, fields, message, show := formError(c, err)
	f.Error, f.List.Errors = message, slices.Concat(fields[f.List.Name], fields["egress"])
	return status, show
}
