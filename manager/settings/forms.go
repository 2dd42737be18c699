//go:build linux

package settings

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/notation"
	"kiosc/manager"
	"kiosc/manager/control/tasks"
	"kiosc/manager/service/people"
)

func logLevel(text string) (level slog.Level, err error) {
	if level.UnmarshalText([]byte(text)) != nil {
		return 0, errors.New("enter debug, info, warn or error")
	}
	return level, nil
}

var capabilityForm = regexp.MustCompile(`^[A-Z][A-Z_]*$`)

func capability(text string) (string, error) {
	name := strings.TrimPrefix(strings.ToUpper(text), "CAP_")
	if !capabilityForm.MatchString(name) || name == "ALL" {
		return "", errors.New("enter Linux capability names, such as SYS_PTRACE")
	}
	return name, nil
}

// hostForm is what a container's file of hosts takes.
var hostForm = regexp.MustCompile(`^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$`)

func hostName(text string) (string, error) {
	if !hostForm.MatchString(text) {
		return "", errors.New("enter a hostname of lowercase letters, digits and hyphens")
	}
	return text, nil
}

func prefix(text string) (netip.Prefix, error) {
	p, err := netip.ParsePrefix(text)
	if err != nil {
		return p, errors.New("enter a CIDR range, such as 10.171.0.0/16")
	}
	return p, nil
}

// pairs are of the form name=value, with a separator between.
func pairs(to *map[string]string, form, separator string, check func(name, value string) error) *Value {
	v := parsed(to, form, "", func(text string) (map[string]string, error) {
		all := make(map[string]string)
		for _, part := range split(text, separator) {
			name, value, ok := notation.Assignment(part)
			value = notation.Trim(value)
			if !ok {
				return nil, fmt.Errorf("%q does not have the format %s", part, form)
			}
			if err := check(name, value); err != nil {
				return nil, err
			}
			all[name] = value
		}
		return all, nil
	})
	v.separator = separator
	return v
}

func schedules(to *map[string]string) *Value {
	return pairs(to, "name=schedule", ";", func(name, schedule string) error {
		if !slices.Contains(manager.TaskNames, name) {
			return fmt.Errorf("unknown task %q; the tasks are %s", name, strings.Join(manager.TaskNames, ", "))
		}
		_, err := tasks.ParseSchedule(schedule)
		return err
	})
}

func labels(to *map[string]string) *Value {
	return pairs(to, "name=value", ",", func(string, string) error { return nil })
}

// groupRules are the roles that groups give. normal brings names of groups into one form.
func groupRules(to *[]people.GroupRule, normal func(string) (string, error)) *Value {
	return parsed(to, "json", "", func(text string) ([]people.GroupRule, error) {
		return people.ParseGroupRules(notation.JSON(text), normal)
	})
}

// not is for places that have the opposite of a setting.
func not(to *bool, byDefault bool) *Value {
	v := truth(to, byDefault)
	read := v.read
	v.read = func(text string) error {
		err := read(text)
		*to = !*to
		return err
	}
	return v
}

// once is for what counts at the first start of a node only, and isn't read later.
func once(v *Value) *Value {
	v.once = true
	return v
}

// orNothing is for texts that may be empty although they have a default.
func orNothing(v *Value) *Value {
	v.empty = true
	return v
}

// zeroIsDefault reads a duration of 0 as the default.
func (v *Value) zeroIsDefault() *Value {
	read := v.read
	v.read = func(text string) error {
		if d, err := notation.Duration(text, 0); err == nil && d == 0 {
			text = v.byDefault
		}
		return read(text)
	}
	return v
}
