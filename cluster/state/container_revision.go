package state

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
	"time"

	"kiosc/cluster/spec"
)

var bucketRevisions = bucket("definitions") // container id, number (8 bytes) → Revision

// A container keeps its newest revisions within these limits, and any revision that one of its instances runs.
const (
	MaxRevisions     = 50
	maxRevisionBytes = 1 << 20 // of all long texts
)

// Revision is an immutable version of a container's settings and image, without secret values. Later writes only record
// what became of it (Resolved, Dependencies, Responded, Failed), or mask a variable that has become secret.
type Revision struct {
	// Number counts a container's revisions from 1.
	Number uint64
	spec.Spec
	// Resolved is the image that the revision runs. It is empty until that is known.
	Resolved UsedImage `cbor:",omitzero"`
	// Dependencies is the ID of the bundle that the install command has produced for the lock file and Resolved.
	Dependencies string `cbor:",omitempty"`
	// Responded means that an instance has accepted requests with this revision.
	Responded bool `cbor:",omitempty"`
	// NewSecrets are the secret keys whose values changed with this revision.
	NewSecrets []string `cbor:",omitempty"`
	// Restores is the number of the revision that a rollback has copied.
	Restores uint64 `cbor:",omitempty"`
	// Failed marks the revision of a failed deployment, and Automatic the copy of the previous one that replaced it.
	Failed, Automatic bool `cbor:",omitempty"`
	// User is a user name, if known. Via is the channel of the change, as in events.
	User, Via string
	Time      time.Time
	// Message is the user's optional description of the change. It needs Level7.
	Message string `cbor:",omitempty"`
}

// Revision returns one revision of a container.
func (tx *Tx) Revision(container string, number uint64) (r Revision, ok bool, err error) {
	return get[Revision](tx, bucketRevisions, revisionKey(container, number))
}

// RevisionsOf returns a container's revisions, starting with the current one.
func (tx *Tx) RevisionsOf(c *Container) (list []Revision, err error) {
	err = each(tx, bucketRevisions, key(c.ID, ""), func(_ []byte, r Revision) bool {
		list = append(list, r)
		return true
	})
	if len(list) == 0 { // possible only below feature level 6
		list = append(list, c.firstRevision())
	}
	slices.Reverse(list)
	return list, err
}

// firstRevision is that of a container without a history.
func (c *Container) firstRevision() Revision {
	return Revision{Number: 1, Spec: c.Spec, Time: c.ModifiedAt}
}

// revise adds a revision for an update, unless that changes nothing.
func (c *Container) revise(tx *Tx, before *Container, next Revision) error {
	next.NewSecrets = changedSecrets(c.Secrets, before.Secrets)
	return tx.layout().revise(c, before, next)
}

func changedSecrets(now, before map[string][]byte) (keys []string) {
	for _, k := range slices.Sorted(maps.Keys(now)) {
		if !bytes.Equal(now[k], before[k]) {
			keys = append(keys, k)
		}
	}
	return keys
}

// sameSettings compares the values as well as their texts, because different values can have the same text.
func sameSettings(a, b *spec.Spec) bool {
	return len(a.Changed(b)) == 0 && !slices.ContainsFunc(spec.Fields, func(f spec.Field) bool {
		return !reflect.DeepEqual(f.Value.JSON(a), f.Value.JSON(b))
	})
}

// addRevision stores the container's Spec as its current revision. The caller saves the container.
func (c *Container) addRevision(tx *Tx, next Revision) error {
	// Earlier levels keep no history of settings.
	if tx.FeatureLevel() < Release090 {
		return nil
	}
	if tx.FeatureLevel() < Level7 {
		next.Message = ""
	}
	next.Number, next.Spec = tx.lastRevision(c.ID)+1, c.Spec
	if tx.FeatureLevel() >= ReleaseA3110a68 {
		c.Revision = next.Number
	}
	return errors.Join(next.save(tx, c.ID), c.pruneRevisions(tx))
}

// lastRevision returns the number of a container's newest revision, or 0.
func (tx *Tx) lastRevision(container string) (number uint64) {
	for k := range tx.all(bucketRevisions, key(container, "")) {
		number = binary.BigEndian.Uint64(k[len(k)-8:])
	}
	return number
}

// pruneRevisions deletes the revisions beyond the limits. In the others, it masks the variables that are now secret.
func (c *Container) pruneRevisions(tx *Tx) error {
	all, err := tx.RevisionsOf(c)
	if err != nil {
		return err
	}
	instances, err := tx.InstancesOf(c.ID)
	size := all[0].size()
	for i := 1; i < len(all) && err == nil; i++ {
		r := &all[i]
		size += r.size()
		inUse := slices.ContainsFunc(instances, func(in Instance) bool { return in.Revision == r.Number })
		switch previous := c.Deployment.Previous; {
		case previous != nil && previous.Revision == r.Number: // a failed deployment needs it as it is
		case !inUse && (i >= MaxRevisions || size > maxRevisionBytes):
			err = tx.delete(bucketRevisions, revisionKey(c.ID, r.Number))
		case r.hide(c.Spec.SecretKeys):
			err = r.save(tx, c.ID)
		}
	}
	return err
}

// size is that of the texts that can be long, in bytes.
func (r *Revision) size() int {
	return len(r.Description) + len(r.Environment) + len(r.Command) + len(r.Entrypoint) + len(r.InstallCommand)
}

// hide makes variables secret that weren't, and reports whether there are any.
func (r *Revision) hide(secret []string) bool {
	env, err := spec.ParseEnvironment(r.Environment)
	if err != nil {
		return false // there is none
	}
	var open []string
	mask := make(map[string]bool)
	hidden := r.SecretKeySet()
	for _, k := range secret {
		if _, there := env[k]; there && !hidden[k] {
			open, mask[k] = append(open, k), true
		}
	}
	if len(open) == 0 {
		return false
	}
	r.Environment, r.SecretKeys = masked(r.Environment, mask), append(r.SecretKeys, open...)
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

func revisionKey(container string, number uint64) []byte {
	return append(key(container, ""), be64(number)...)
}

func (r *Revision) save(tx *Tx, container string) error {
	return tx.put(bucketRevisions, revisionKey(container, r.Number), r)
}
