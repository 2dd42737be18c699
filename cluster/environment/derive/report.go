package derive

import (
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

const (
	maxWarnings = 30
	maxListed   = 20 // names in one warning
)

// position is a place in a file. line is 0 if it is unknown.
type position struct {
	file string
	line int
}

func (at position) says(text msg.Text) msg.Text {
	if at.line == 0 {
		return msg.New("%s: %s", at.file, text)
	}
	return msg.New("%s, line %d: %s", at.file, at.line, text)
}

// report has the first error and the warnings.
type report struct {
	err      error
	warnings []msg.Text
	groups   []group
}

// group is one warning about several packages of a file.
type group struct {
	file  string
	text  msg.Text
	names []string
}

func (r *report) fail(at position, text msg.Text) {
	if r.err == nil {
		r.err = fault.New(fault.Invalid, at.says(text))
	}
}

func (r *report) warn(at position, text msg.Text) {
	if text = at.says(text); len(r.warnings) < maxWarnings && !slices.Contains(r.warnings, text) {
		r.warnings = append(r.warnings, text)
	}
}

// warnAbout adds a package to the warning with a text.
func (r *report) warnAbout(file, name string, text msg.Text) {
	i := slices.IndexFunc(r.groups, func(g group) bool { return g.file == file && g.text == text })
	switch {
	case i < 0 && len(r.groups) < maxWarnings:
		r.groups = append(r.groups, group{file, text, []string{name}})
	case i >= 0 && len(r.groups[i].names) <= maxListed && !slices.Contains(r.groups[i].names, name):
		r.groups[i].names = append(r.groups[i].names, name)
	}
}

func (r *report) allWarnings() (all []msg.Text) {
	for _, g := range r.groups {
		all = append(all, msg.New("%s (%s): %s", g.file, list(g.names), g.text))
	}
	return append(all, r.warnings...)
}

func list(names []string) string {
	if len(names) > maxListed {
		return strings.Join(names[:maxListed], ", ") + ", ..."
	}
	return strings.Join(names, ", ")
}
