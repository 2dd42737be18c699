package state

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/spec"
)

var bucketDefinitions = bucket("definitions") // container id, number (8 bytes) → Definition

// DefinitionHistory is the feature level from which on the definitions of containers are kept.
const DefinitionHistory FeatureLevel = 4

// What is kept of a container: the newest definitions, as many as fit.
const (
	MaxDefinitions     = 50
	maxDefinitionBytes = 1 << 20 // of all their long texts
)

// Definition is how a container was defined from some time on. Secret values are no part of it.
type Definition struct {
	// Number counts the definitions of a container from 1.
	Number uint64
	// Spec is flattened in the encoding, as in a Container.
	spec.Spec
	// NewSecrets are the secret keys that got another value with this definition.
	NewSecrets []string `cbor:",omitempty"`
	// User is a user name, and Via how the change came, as in events. Both are empty for a definition from before there
	// was a history.
	User, Via string
	Time      time.Time
}

// keepDefinition adds the container's definition to its history, unless it is that of before, which is nil for a new
// container.
func (c *Container) keepDefinition(tx *Tx, before *Container, user, via string) error {
	if tx.FeatureLevel() < DefinitionHistory {
		return nil
	}
	next := Definition{Number: 1, Spec: c.Spec, User: user, Via: via, Time: c.ModifiedAt}
	if before == nil {
		return next.save(tx, c.ID)
	}
	for _, k := range slices.Sorted(maps.Keys(c.Secrets)) {
		if !bytes.Equal(c.Secrets[k], before.Secrets[k]) {
			next.NewSecrets = append(next.NewSecrets, k)
		}
	}
	if len(next.NewSecrets) == 0 && len(c.Changed(&before.Spec)) == 0 {
		return nil
	}
	older, err := tx.Definitions(c.ID)
	if err != nil {
		return err
	}
	if len(older) == 0 {
		first := Definition{Number: 1, Spec: before.Spec, Time: before.ModifiedAt}
		if err := first.save(tx, c.ID); err != nil {
			return err
		}
		older = []Definition{first}
	}
	next.Number = older[0].Number + 1
	return errors.Join(next.save(tx, c.ID), next.revise(tx, c.ID, older))
}

// revise takes from the older definitions, the newest first, what there is no room for, and the values of variables
// that are secret by now.
func (d *Definition) revise(tx *Tx, container string, older []Definition) error {
	size := d.size()
	for i := range older {
		one := &older[i]
		size += one.size()
		var err error
		switch {
		case i+2 > MaxDefinitions || size > maxDefinitionBytes:
			err = tx.delete(bucketDefinitions, definitionKey(container, one.Number))
		case one.hide(d.SecretKeys):
			err = one.save(tx, container)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// size is that of the texts that can be long, in bytes.
func (d *Definition) size() int { return len(d.Description) + len(d.Environment) + len(d.Command) }

// hide makes variables secret that weren't, and tells whether there are any.
func (d *Definition) hide(secret []string) bool {
	env, err := spec.ParseEnvironment(d.Environment)
	if err != nil {
		return false // there is none
	}
	var open []string
	mask := make(map[string]bool)
	hidden := d.SecretKeySet()
	for _, k := range secret {
		if _, there := env[k]; there && !hidden[k] {
			open, mask[k] = append(open, k), true
		}
	}
	if len(open) == 0 {
		return false
	}
	d.Environment, d.SecretKeys = masked(d.Environment, mask), append(d.SecretKeys, open...)
	return true
}

// masked is a valid JSON object with Masked as the value of some keys. All else stays as it was written, so that
// managers of different versions make the same of it.
func masked(object []byte, keys map[string]bool) (out []byte) {
	d := json.NewDecoder(bytes.NewReader(object))
	_, err := d.Token()
	done := 0
	for err == nil && d.More() {
		var name json.Token
		var value json.RawMessage
		if name, err = d.Token(); err == nil {
			err = d.Decode(&value)
		}
		if text, _ := name.(string); err == nil && keys[text] {
			end := int(d.InputOffset())
			out = append(append(out, object[done:end-len(value)]...), `"`+spec.Masked+`"`...)
			done = end
		}
	}
	if err != nil {
		return nil // rather than what may have to be hidden
	}
	return append(out, object[done:]...)
}

func definitionKey(container string, number uint64) []byte {
	return append(key(container, ""), be64(number)...)
}

func (d *Definition) save(tx *Tx, container string) error {
	return tx.put(bucketDefinitions, definitionKey(container, d.Number), d)
}

// Definitions are those that a container has had, the newest and present one first. There are none of a container that
// nobody has changed since there is a history.
func (tx *Tx) Definitions(container string) (list []Definition, err error) {
	err = each(tx, bucketDefinitions, key(container, ""), func(_ []byte, d Definition) bool {
		list = append(list, d)
		return true
	})
	slices.Reverse(list)
	return list, err
}
