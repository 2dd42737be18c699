package apps

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Preview is the effect of saving a definition.
type Preview struct {
	// Spec is as it would be stored.
	Spec spec.Spec
	// Differences are relative to the container, or to the defaults for a new one. They have no secret values.
	Differences []Difference
	// Input is what to save. Secrets whose values are already stored are masked in it, so they cause no restart.
	Input ContainerInput
}

// Preview validates a definition for a container, or for a new one if id is empty. It changes nothing.
func (s *Service) Preview(a auth.Actor, project, id string, in ContainerInput) (p Preview, err error) {
	before := state.Container{Project: project, Spec: s.NewSpec()}
	if id == "" {
		err = a.CheckIn(s.store, project, auth.CreateContainer)
	} else {
		before, err = s.container(a, id, auth.EditContainer)
	}
	if err != nil {
		return p, err
	}
	if _, err := s.revisionMessage(in.Message); err != nil {
		return p, err
	}
	s.maskStored(&before, &in.Spec)
	p.Input = in
	ownHeartbeat(&in.Spec, id)
	after := before
	if err := s.define(a, &after, in); err != nil {
		return p, err
	}
	if err := s.CheckAllowed(after.Project, &after.Spec); err != nil {
		return p, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		return tx.CheckPushedImage(after.Project, &after.Spec, &after.Status)
	})
	if err != nil {
		return p, err
	}
	next := state.Revision{Number: 2, Spec: after.Spec}
	for key, sealed := range after.Secrets {
		if !bytes.Equal(sealed, before.Secrets[key]) {
			next.NewSecrets = append(next.NewSecrets, key)
		}
	}
	h := History{{Revision: next}, {Revision: state.Revision{Number: 1, Spec: before.Spec}}}
	p.Spec, p.Differences = after.Spec, h.Differences(1, 2)
	for i, d := range p.Differences {
		if d.Secret && d.Before != "" {
			p.Differences[i].Before = spec.Masked // the variable may have been public
		}
	}
	return p, nil
}

// maskStored masks the entered secrets that equal the container's.
func (s *Service) maskStored(c *state.Container, in *spec.Spec) {
	stored := func(key string) []byte {
		plain, _ := s.cfg.Sealer.Open(c.Secrets[key], state.SecretContext(c.ID, key)) // an unreadable one is replaced
		return plain
	}
	if key := in.RegistrySecret(); c.Secrets[key] != nil && in.RegistryPassword == string(stored(key)) {
		in.RegistryPassword = spec.Masked
	}
	entered, err := spec.ParseEnvironment(in.Environment)
	if err != nil {
		return // validation reports it
	}
	masked := maps.Clone(entered)
	for key, value := range entered {
		if c.Secrets[key] != nil && slices.Contains(in.SecretKeys, key) && sameJSON(value, stored(key)) {
			masked[key] = maskedJSON
		}
	}
	if !reflect.DeepEqual(masked, entered) {
		in.Environment, _ = json.Marshal(masked) // the values have just been parsed
	}
}

// sameJSON ignores spacing and escapes.
func sameJSON(a, b []byte) bool {
	decode := func(raw []byte) (v any, ok bool) {
		d := json.NewDecoder(bytes.NewReader(raw))
		d.UseNumber()
		ok = d.Decode(&v) == nil
		return v, ok
	}
	one, ok := decode(a)
	other, alsoOK := decode(b)
	return ok && alsoOK && reflect.DeepEqual(one, other)
}
