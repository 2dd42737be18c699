package spec

import (
	"maps"
	"slices"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/validate"
)

// MaxLabels is how many labels a container or template can have. Their names and values can have MaxLabel characters
// each.
const MaxLabels = 32

// textsField is an object of texts in JSON, and name=text, one a line, in forms. what it is of is named in errors.
func textsField(form, what msg.Text, at func(*Spec) *map[string]string) Value {
	v := plain("Expected an object of strings.", at)
	v.JSON = func(s *Spec) any {
		if *at(s) == nil {
			return map[string]string{}
		}
		return *at(s)
	}
	v.Text = func(s *Spec) string { return strings.Join(texts(*at(s)), "\n") }
	v.SetText = func(s *Spec, text string) msg.Text {
		*at(s) = make(map[string]string)
		list, ok := pairs(text, "=")
		if !ok {
			return form
		}
		for _, one := range list {
			if _, twice := (*at(s))[one[0]]; twice {
				return msg.New("The %s %s is listed twice. Remove one entry.", what, one[0])
			}
			(*at(s))[one[0]] = one[1]
		}
		return ""
	}
	v.tidy = func(s *Spec) {
		tidied := make(map[string]string, len(*at(s)))
		for name, value := range *at(s) {
			tidied[name] = strings.TrimSpace(value)
		}
		if *at(s) = tidied; len(tidied) == 0 {
			*at(s) = nil
		}
	}
	return v
}

// texts are the entries of an object as people write them, by name.
func texts(of map[string]string) (list []string) {
	for _, name := range slices.Sorted(maps.Keys(of)) {
		list = append(list, name+"="+of[name])
	}
	return list
}

func labelsField() Value {
	v := textsField("Enter each label as name=value, such as team=genomics.", "label",
		func(s *Spec) *map[string]string { return &s.Labels })
	v.MaxText = MaxLabels * 2 * (validate.MaxLabel + 1)
	v.check = func(f validate.Result, field string, s *Spec) {
		validate.Labels(f, "An app", MaxLabels, s.Labels)
		for _, name := range slices.Sorted(maps.Keys(s.Labels)) {
			if strings.ContainsAny(s.Labels[name], "\r\n") {
				f.Add(field, msg.New("The value of the label %s cannot contain line breaks.", name))
			}
		}
	}
	return v
}

// LabelTexts are the labels as people write them, by name.
func (s *Spec) LabelTexts() []string { return texts(s.Labels) }

// Labelled tells whether the container or template has a label, given as name=value, or as a name for any value.
func (s *Spec) Labelled(label string) bool {
	name, want, exactly := strings.Cut(label, "=")
	value, ok := s.Labels[name]
	return ok && (!exactly || value == want)
}
