package keys

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/node/datadir"
)

// wanted is what all managers should have, as the state says.
type wanted struct {
	cas      [][]byte // certificates of the authorities to trust; the first issues
	caKey    []byte   // the first one's private key, sealed
	keys     []uint64 // numbers of the cluster keys; the first seals
	rotation state.Rotation
	nodes    []state.Node // all, while a rotation is under way
}

func (k *Rotator) wanted() (w wanted, err error) {
	err = k.store.View(func(tx *state.Tx) error {
		cluster, _, err := tx.Cluster()
		if err != nil {
			return err
		}
		w.caKey = cluster.SealedCAKey
		if w.cas, err = tx.CAs(); err != nil {
			return err
		}
		if w.keys, err = tx.KeyNumbers(); err != nil {
			return err
		}
		if w.rotation, _, err = tx.Rotation(); err == nil && w.rotation.UnderWay() {
			w.nodes, err = tx.Nodes()
		}
		return err
	})
	return w, err
}

// follow brings this manager to what is wanted. It first adds what is missing and then drops what no longer counts, so
// that it can go on wherever it was cut off.
func (k *Rotator) follow(ctx context.Context, w wanted) error {
	keys, missing := k.collect(ctx, w.keys)
	own := k.cfg.Credentials.Identity()
	if err := k.have(union(keys, k.cfg.Keys.Keys()), slices.Concat(w.cas, own.Roots())); err != nil {
		return err
	}
	if err := k.saveCA(w.cas[0], w.caKey); err != nil {
		return err
	}
	if err := errors.Join(missing, k.keepCertificate()); err != nil {
		return err
	}
	if len(k.cfg.Keys.Keys()) > len(keys) || len(k.cfg.Credentials.Identity().CAs) > len(w.cas) {
		// After its next start this manager begins with its last snapshot, which must not need what is dropped now.
		if err := k.node.Snapshot(); err != nil {
			return err
		}
	}
	return k.have(keys, w.cas)
}

// noteKeys makes known which keys the nodes have that are in touch with this manager, so that no forged certificate
// makes another node one of them, and each can prove who it is when the CA of its certificate counts no longer.
func (k *Rotator) noteKeys(ctx context.Context) error {
	news := k.cfg.Agents.NodeKeys()
	news[k.self] = pki.KeySum(k.cfg.Credentials.Identity().Certificate.Leaf)
	if err := k.store.View(func(tx *state.Tx) (err error) {
		maps.DeleteFunc(news, func(id string, _ []byte) bool {
			_, joined, failed := tx.Node(id)
			err = errors.Join(err, failed)
			return !joined || tx.NodeKey(id) != nil
		})
		return err
	}); err != nil || len(news) == 0 {
		return err
	}
	_, err := k.node.Propose(ctx, &state.NodeKeysNoted{Keys: news})
	if fault.CodeOf(err) == fault.Unavailable { // also for as long as not all managers know the command
		return nil
	}
	return err
}

// union is a with what only b has behind it.
func union(a, b pki.Keys) pki.Keys {
	all := slices.Clone(a)
	for _, key := range b {
		if _, there := all.Find(key.Number()); !there {
			all = append(all, key)
		}
	}
	return all
}

// have makes these keys and CAs the ones that this manager has.
func (k *Rotator) have(keys pki.Keys, cas [][]byte) error {
	if !keys.Equal(k.cfg.Keys.Keys()) {
		if err := pki.SaveKeys(filepath.Join(k.cfg.Dir, datadir.KeyFile), keys); err != nil {
			return err
		}
		k.cfg.Keys.Replace(keys)
	}
	own := k.cfg.Credentials.Identity()
	id, err := own.Trusting(cas...)
	if err != nil || slices.EqualFunc(own.CAs, id.CAs, (*x509.Certificate).Equal) {
		return err
	}
	if err := k.cfg.use(id); err != nil {
		return err
	}
	if len(id.CAs) < len(own.CAs) {
		k.cfg.Dropped()
	}
	return nil
}

// collect returns the cluster keys with these numbers. Those that this manager doesn't have it gets from another one.
// The error says that one is missing.
func (k *Rotator) collect(ctx context.Context, numbers []uint64) (keys pki.Keys, missing error) {
	for _, number := range numbers {
		key, ok := k.cfg.Keys.Keys().Find(number)
		if !ok {
			var err error
			if key, err = k.fetch(ctx, number); err != nil {
				missing = err
				continue
			}
		}
		keys = append(keys, key)
	}
	return keys, missing
}

// AwaitKeys returns once this manager has all cluster keys that anything may be sealed with: one that was left behind
// gets them when it is back. It returns false where ctx ends before.
func (k *Rotator) AwaitKeys(ctx context.Context) bool {
	tick := time.NewTicker(lookEvery / 10)
	defer tick.Stop()
	for {
		w, err := k.wanted()
		if w.rotation.Of == state.RotateKey && w.rotation.Step == state.Spreading {
			w.keys = w.keys[:1]
		}
		missing := slices.ContainsFunc(w.keys, func(number uint64) bool {
			_, ok := k.cfg.Keys.Keys().Find(number)
			return !ok
		})
		if err == nil && !missing {
			return true
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
	}
}

// saveCA keeps what this manager needs to issue its own certificate without anybody.
func (k *Rotator) saveCA(certificate, sealedKey []byte) error {
	if k.ca[0] == nil {
		k.ca[0], k.ca[1], _ = pki.LoadCA(k.cfg.Dir) // one that can't be read is replaced
	}
	if bytes.Equal(k.ca[0], certificate) && bytes.Equal(k.ca[1], sealedKey) {
		return nil
	}
	if err := pki.SaveCA(k.cfg.Dir, certificate, sealedKey); err != nil {
		return fmt.Errorf("saving the certificate authority: %w", err)
	}
	k.ca = [2][]byte{certificate, sealedKey}
	return nil
}

// report tells the cluster which nodes have taken the present step of a rotation: this manager, and agents that say so.
func (k *Rotator) report(ctx context.Context, w wanted) error {
	if !w.rotation.UnderWay() {
		return nil
	}
	var sums [][]byte
	for _, ca := range w.cas {
		sum := sha256.Sum256(ca)
		sums = append(sums, sum[:])
	}
	trusting := k.cfg.Agents.Trusting()
	var followed []string
	for _, n := range w.nodes {
		says, connected := trusting[n.ID]
		if w.rotation.Awaits(&n) && (n.ID == k.self || connected && slices.EqualFunc(says.CAs, sums, bytes.Equal)) {
			followed = append(followed, n.ID)
		}
	}
	if len(followed) == 0 {
		return nil
	}
	_, err := k.node.Propose(ctx, &state.RotationFollowed{ID: w.rotation.ID, Step: w.rotation.Step, Nodes: followed})
	if fault.CodeOf(err) == fault.Unavailable { // nobody leads at the moment; this manager has what it should
		return nil
	}
	return err
}
