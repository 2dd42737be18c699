package state

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/store"
)

// SealedValue is a secret of the state, sealed with the cluster key.
type SealedValue struct {
	// Context is its place in the state. The value is sealed for it, so that it opens nowhere else.
	Context string
	Sealed  []byte
}

// CAContext is the place of the private key of the cluster's CA, and of the one that is to follow it.
const CAContext = "cluster-ca"

// The beginnings of the other contexts.
const (
	joinTokenPlace = "join-token\x00"
	containerPlace = "container-env\x00"
	registryPlace  = "registry\x00"
	managerPlace   = "manager-secret\x00"
	upstreamPlace  = "upstream site "
	draftPlace     = "deployment-draft\x00"
)

// JoinTokenContext is the place of the join token for a role.
func JoinTokenContext(role string) string { return joinTokenPlace + role }

// SecretContext is the place of a secret value in a container's environment.
func SecretContext(container, name string) string { return containerPlace + container + "\x00" + name }

// RegistryContext is the place of a project's password for a registry.
func RegistryContext(project, host string) string { return registryPlace + project + "\x00" + host }

// ManagerSecretContext is the place of a secret that the managers keep.
func ManagerSecretContext(name string) string { return managerPlace + name }

// UpstreamContext is the place of the secret with which an upstream site is asked.
func UpstreamContext(site string) string { return upstreamPlace + site }

// EachSealed calls f with every sealed value of the state, in an order that stays the same, until f returns false. What
// is sealed elsewhere, such as in cookies, isn't part of the state.
func (tx *Tx) EachSealed(f func(SealedValue) bool) error {
	for _, source := range sealedSources {
		for k, raw := range tx.all(source.bucket, source.key) {
			values, err := source.values(k, raw)
			if err != nil {
				return err
			}
			for _, v := range values {
				if !f(v) {
					return nil
				}
			}
		}
	}
	return nil
}

// sealedSource is a kind of record that holds sealed values.
type sealedSource struct {
	bucket []byte
	key    []byte // nil for all records of the bucket
	read   func(key, raw []byte) ([]SealedValue, error)
}

// sealedSources are all of them. Key rotation and the verification of backups rely on this list.
var sealedSources = []sealedSource{
	{store.Meta, metaCluster, sealedIn(func(c Cluster) []SealedValue {
		return []SealedValue{{CAContext, c.SealedCAKey}}
	})},
	{store.Meta, metaRotation, sealedIn(func(r Rotation) []SealedValue {
		return []SealedValue{{CAContext, r.NextCAKey}}
	})},
	joinTokenSource(ManagerNode),
	joinTokenSource(AgentNode),
	{bucketContainers, nil, sealedIn(secretsOf)},
	{bucketFlatContainers, nil, sealedIn(func(f FlatContainer) []SealedValue { return secretsOf(f.container()) })},
	{bucketRegistries, nil, sealedIn(func(r Registry) []SealedValue {
		return []SealedValue{{RegistryContext(r.Project, r.Host), r.Sealed}}
	})},
	{bucketRemoteSites, nil, sealedIn(func(s RemoteSite) []SealedValue {
		return []SealedValue{{UpstreamContext(s.ID), s.Sealed}}
	})},
	{bucketDrafts, nil, sealedIn(func(d DeploymentDraft) []SealedValue { return []SealedValue{{d.Context(), d.Sealed}} })},
	{bucketManagerSecrets, nil, func(name, raw []byte) ([]SealedValue, error) {
		return []SealedValue{{ManagerSecretContext(string(name)), bytes.Clone(raw)}}, nil
	}},
}

func secretsOf(c Container) (values []SealedValue) {
	for _, secrets := range c.secretSets() {
		for _, name := range slices.Sorted(maps.Keys(secrets)) {
			values = append(values, SealedValue{SecretContext(c.ID, name), secrets[name]})
		}
	}
	return values
}

func (c *Container) secretSets() []map[string][]byte {
	if previous := c.Deployment.Previous; previous != nil {
		return []map[string][]byte{c.Secrets, previous.Secrets}
	}
	return []map[string][]byte{c.Secrets}
}

func joinTokenSource(role NodeRole) sealedSource {
	return sealedSource{bucketJoinTokens, key(string(role), "sealed"), func(_, raw []byte) ([]SealedValue, error) {
		return []SealedValue{{JoinTokenContext(string(role)), bytes.Clone(raw)}}, nil
	}}
}

func sealedIn[T any](of func(T) []SealedValue) func(key, raw []byte) ([]SealedValue, error) {
	return func(_, raw []byte) ([]SealedValue, error) {
		var record T
		err := store.Unmarshal(raw, &record)
		return of(record), err
	}
}

// values returns the sealed values of a record in the source's bucket.
func (s sealedSource) values(key, raw []byte) ([]SealedValue, error) {
	if s.key != nil && !bytes.Equal(key, s.key) {
		return nil, nil
	}
	values, err := s.read(key, raw)
	if err != nil {
		return nil, fmt.Errorf("decoding %s %q: %w", s.bucket, key, err)
	}
	return slices.DeleteFunc(values, func(v SealedValue) bool { return len(v.Sealed) == 0 }), nil
}

// splitContext reads a context: the place, the id or role of what has the value, and the value's name there.
func splitContext(context string) (place, id, name string) {
	if id, ok := strings.CutPrefix(context, upstreamPlace); ok {
		return upstreamPlace, id, ""
	}
	parts := append(strings.SplitN(context, "\x00", 3), "", "")
	return parts[0] + "\x00", parts[1], parts[2]
}

// SealedPlace describes, for users, where the value with a context is stored.
func (tx *Tx) SealedPlace(context string) string {
	switch place, id, name := splitContext(context); place {
	case containerPlace:
		c, _, _ := tx.Container(id)
		if spec.IsRegistrySecret(name) {
			return "the registry password of the app " + c.Spec.Title + " (" + id + ")"
		}
		return "the variable " + name + " of the app " + c.Spec.Title + " (" + id + ")"
	case registryPlace:
		p, _, _ := tx.Project(id)
		return "the password of the project " + p.Title + " for the registry " + name
	case joinTokenPlace:
		return "the join token for " + id + "s"
	case upstreamPlace:
		return "the secret of the upstream site"
	case draftPlace:
		return "an unfinished deployment of the app " + id
	case managerPlace:
		return "the manager secret " + id
	}
	return "the key of the certificate authority"
}

// checkSealed refuses a value of a key that no manager has any longer: it was sealed before a rotation of the cluster
// key came to its end.
func (tx *Tx) checkSealed(sealed []byte) error {
	number := sealedWith(sealed)
	if len(sealed) == 0 || number == tx.keyNumber() {
		return nil
	}
	r, _, err := tx.Rotation()
	if err != nil || r.Of == RotateKey && r.Step == Switching && number == r.OtherKey {
		return err
	}
	return fault.New(fault.Unavailable, "Nothing was changed, because the cluster key has just been rotated. Try "+
		"again.")
}

// checkSecrets is checkSealed for the secrets of a container.
func (tx *Tx) checkSecrets(secrets map[string][]byte) error {
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		if err := tx.checkSealed(secrets[name]); err != nil {
			return err
		}
	}
	return nil
}

// sealedWith is the number of the key that has sealed a value, as cluster/pki writes it.
func sealedWith(sealed []byte) uint64 {
	const numbered = 2
	if len(sealed) < 9 || sealed[0] != numbered {
		return 0
	}
	return binary.BigEndian.Uint64(sealed[1:])
}

// SecretsResealed replaces sealed values by the same ones, sealed with another key. Those that are gone, or have been
// changed in the meantime, are passed over.
type SecretsResealed struct {
	Values []ResealedValue
}

// ResealedValue is one of them.
type ResealedValue struct {
	SealedValue
	// Was is the SHA-256 of the value as it was sealed before.
	Was []byte
}

func (c *SecretsResealed) apply(tx *Tx) (any, error) {
	for _, v := range c.Values {
		if err := tx.checkSealed(v.Sealed); err != nil {
			return nil, err
		}
		if err := v.put(tx); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// replaces reports whether the value is what old was sealed again to.
func (v *ResealedValue) replaces(old []byte) bool {
	return len(old) > 0 && bytes.Equal(SealedSum(old), v.Was)
}

func (v *ResealedValue) put(tx *Tx) error {
	switch place, id, name := splitContext(v.Context); place {
	case joinTokenPlace:
		if !v.replaces(tx.SealedJoinToken(id)) {
			return nil
		}
		return tx.putRaw(bucketJoinTokens, key(id, "sealed"), v.Sealed)
	case containerPlace:
		c, _, err := tx.Container(id)
		replaced := false
		for _, secrets := range c.secretSets() {
			if v.replaces(secrets[name]) {
				secrets[name], replaced = v.Sealed, true
			}
		}
		if err != nil || !replaced {
			return err
		}
		return tx.layout().putContainer(&c)
	case registryPlace:
		r, _, err := tx.Registry(id, name)
		if err != nil || !v.replaces(r.Sealed) {
			return err
		}
		r.Sealed = v.Sealed
		return tx.put(bucketRegistries, key(id, name), r)
	case managerPlace:
		if !v.replaces(tx.ManagerSecret(id)) {
			return nil
		}
		tx.touch(TopicManagerSecrets)
		return tx.putRaw(bucketManagerSecrets, []byte(id), v.Sealed)
	case draftPlace:
		project, user, _ := strings.Cut(name, "\x00")
		d, _, err := tx.DeploymentDraft(project, id, user)
		if err != nil || !v.replaces(d.Sealed) {
			return err
		}
		d.Sealed = v.Sealed
		return tx.put(bucketDrafts, d.key(), d)
	case upstreamPlace:
		site, _, err := tx.RemoteSite(id)
		if err != nil || !v.replaces(site.Sealed) {
			return err
		}
		site.Sealed = v.Sealed
		return tx.put(bucketRemoteSites, []byte(id), site)
	}
	cluster, _, err := tx.Cluster()
	if err != nil || !v.replaces(cluster.SealedCAKey) {
		return err
	}
	cluster.SealedCAKey = v.Sealed
	return tx.put(store.Meta, metaCluster, cluster)
}
