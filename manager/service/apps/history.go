package apps

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Version is a definition that a container has or had.
type Version struct {
	state.Revision
	// By is who made it, as people know them; empty where nobody knows.
	By string
	// PushedImage means that Resolved came from a push or a version archive.
	PushedImage bool
}

// History are the versions of a container, the newest and present one first.
type History []Version

// Difference is a field, or a variable of the environment, in which two definitions differ.
type Difference struct {
	// Field is the one of REST, and Variable a name in the environment; empty for the whole field.
	Field, Variable string
	Label           msg.Text
	// Before and After are as forms have them; empty for nothing.
	Before, After string
	// Secret says that the values are secret; then Before and After only tell whether there is one.
	Secret bool
}

// History returns the versions of a container. One that nobody has changed since there is a history has the present one
// alone, and nobody knows who made that.
func (s *Service) History(a auth.Actor, id string) (h History, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err := ContainerFor(tx, a, id, auth.ViewLogs)
		if err != nil {
			return err
		}
		h, err = historyOf(tx, &c)
		return err
	})
	return h, err
}

func historyOf(tx *state.Tx, c *state.Container) (h History, err error) {
	all, err := tx.RevisionsOf(c)
	for _, r := range all {
		by, unreadable := knownAs(tx, r.User)
		pushed, unknown := tx.WasPushed(c.Project, r.Resolved)
		h, err = append(h, Version{r, by, pushed}), errors.Join(err, unreadable, unknown)
	}
	return h, err
}

// Version returns the version of a number.
func (h History) Version(number uint64) (v Version, ok bool) {
	for _, v := range h {
		if v.Number == number {
			return v, true
		}
	}
	return v, false
}

// Differences tells how one version of the history differs from another, which may also be the newer one.
func (h History) Differences(from, to uint64) (list []Difference) {
	before, _ := h.Version(from)
	after, _ := h.Version(to)
	for _, f := range after.Changed(&before.Spec) {
		if f.Name != "environment" && f.Name != "environment_secret_keys" && f.Name != spec.FieldRegistryPassword {
			list = append(list, Difference{Field: f.Name, Label: f.Label, Before: f.Value.Text(&before.Spec),
				After: f.Value.Text(&after.Spec)})
		}
	}
	if was, is := before.Resolved, after.Resolved; was.ID != "" && is.ID != "" && !was.SameContent(is) {
		list = append(list, Difference{Field: "image_digest", Label: "Image digest", Before: was.Hash(), After: is.Hash()})
	}
	return slices.Concat(list, h.passwordDifference(&before.Revision, &after.Revision),
		h.variables(&before.Revision, &after.Revision))
}

// variables tells how the environments differ.
func (h History) variables(before, after *state.Revision) (list []Difference) {
	was, is := variablesOf(&before.Spec), variablesOf(&after.Spec)
	both := maps.Clone(was)
	maps.Copy(both, is)
	wasSecret, isSecret, renewed := before.SecretKeySet(), after.SecretKeySet(), h.newSecrets(before.Number, after.Number)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		d := Difference{
			Field:    "environment",
			Variable: name,
			Label:    msg.New("Variable %s", name),
			Before:   was[name],
			After:    is[name],
			Secret:   wasSecret[name] || isSecret[name],
		}
		if d.Before != d.After || d.Secret && renewed[name] {
			list = append(list, d)
		}
	}
	return list
}

// newSecrets returns the secret keys whose values changed between two versions.
func (h History) newSecrets(from, to uint64) map[string]bool {
	names := make(map[string]bool)
	for _, v := range h {
		if min(from, to) < v.Number && v.Number <= max(from, to) {
			for _, name := range v.NewSecrets {
				names[name] = true
			}
		}
	}
	return names
}

// variablesOf are the values of an environment: texts as they are, all others as JSON.
func variablesOf(s *spec.Spec) map[string]string {
	values := make(map[string]string)
	env, err := spec.ParseEnvironment(s.Environment)
	if err != nil {
		return values // there is none
	}
	for name, raw := range env {
		var text string
		if json.Unmarshal(raw, &text) != nil {
			text = string(raw)
		}
		values[name] = text
	}
	return values
}
