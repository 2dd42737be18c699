//go:build linux

package settings

import (
	"strings"

	"github.com/spf13/pflag"

	"kiosc/cluster/msg"
)

// Fixed are the texts of settings that a flag or variable gives, and that could also be set while managers run.
func (v *Values) Fixed() map[string]string {
	all := make(map[string]string)
	for _, s := range v.used {
		if s.Runtime() && s.Value.source != "" {
			all[s.Variable] = s.Value.String()
		}
	}
	return all
}

// With returns the settings as they are once Read has succeeded, with values that are set for the whole site where
// neither a flag nor a variable gives one. mistakes has a sentence for each that can't be used, by its variable; the
// default counts there.
func (v *Values) With(site map[string]string) (now *Values, mistakes map[string]msg.Text) {
	now, mistakes = v.copy(), make(map[string]msg.Text)
	set := make(map[string]*Value) // what the site gives
	for _, s := range now.used {
		text := site[s.Variable]
		switch {
		case !s.Runtime():
			continue
		case s.Value.source != "" || text == "":
			text = s.Value.String()
		default:
			set[s.Variable] = s.Value
		}
		if err := s.Value.read(text); err != nil {
			mistakes[s.Variable] = sentence(err)
			s.Value.reset()
		}
	}
	for _, r := range rules {
		var names []string
		for name := range set {
			if anyFits(strings.Fields(r.of), []string{name}) {
				names = append(names, name)
			}
		}
		if len(names) == 0 {
			continue
		}
		if err := r.check(now); err != nil {
			for _, name := range names {
				mistakes[name] = sentence(err)
				set[name].reset()
			}
		}
	}
	return now, mistakes
}

// copy returns the same settings, of which those that can change while managers run have places of their own.
func (v *Values) copy() *Values {
	to := New(v.of)
	to.Use(pflag.NewFlagSet("", pflag.ContinueOnError))
	sections, used := to.sections, to.used // which write into to
	*to = *v
	to.sections, to.used = sections, used
	for i, s := range used {
		if s.Runtime() {
			s.Value.text, s.Value.source = v.used[i].Value.text, v.used[i].Value.source
		} else {
			used[i] = v.used[i]
		}
	}
	return to
}

// reset puts the default to the value's place.
func (v *Value) reset() { _ = v.read(v.byDefault) } // which every value can read

// sentence is an error for people.
func sentence(err error) msg.Text { return msg.New("%s.", msg.Capitalize(msg.OfError(err))) }
