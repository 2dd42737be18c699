package deploy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// findPublished gives the container of a publishing client a free title. Clients identify an app by its ID, and assume
// that titles can repeat.
func (p *plan) findPublished(tx *state.Tx, in Input) error {
	wanted := in.Title
	if in.Creates {
		var err error
		if wanted, err = p.wantedTitle(in); err != nil {
			return err
		}
	}
	all, err := tx.ContainersOf(p.project)
	taken := func(c state.Container) bool {
		return c.ID != p.before.ID && notation.Appearance(c.Spec.Title) == notation.Appearance(p.title)
	}
	p.title = cmp.Or(strings.TrimSpace(wanted), p.before.Spec.Title)
	for n := 2; wanted != "" && slices.ContainsFunc(all, taken); n++ {
		p.title = fmt.Sprintf("%s (%d)", human.Truncate(wanted, spec.MaxTitle-10), n)
	}
	return err
}

// overridden warns of the lines of kiosc.yaml that a manifest overrides.
func (c *config) overridden(in Input) (warnings []msg.Text) {
	const text msg.Text = "Not used, because the client's manifest decides it."
	if c.runtime != "" && !strings.EqualFold(notation.Trim(c.runtime), in.Runtime) {
		warnings = append(warnings, atLine(c.runtimeLine, named(fieldRuntime, text)))
	}
	for _, s := range c.settings {
		if given := in.Settings[fieldMainFile]; s.Name == fieldMainFile && given != nil && !slices.Equal(s.value, given) {
			warnings = append(warnings, atLine(s.line, named(s.Name, text)))
		}
	}
	return warnings
}
