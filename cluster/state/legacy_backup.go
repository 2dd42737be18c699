package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"kiosc/cluster/store"
)

// These are the highest feature levels that old backup commands accept, by the newest backup format that they read.
// They verify the state, and discard a backup with a higher level.
const (
	Version1Level = Release090
	Version2Level = ReleaseA3110a68
)

// restoreGuard is a node record that cannot be decoded. Verification does not read nodes, but a restore does, so an
// earlier release fails with this key in its error instead of misreading the state.
var restoreGuard = store.Record{
	Bucket: bucketNodes,
	Key:    []byte("upgrade Kiosc to restore this backup"),
	Value:  []byte{0xff},
}

// HideLevel prepares a backup's records for a command that accepts levels up to known. A higher level is stored behind
// that one, where the command does not look.
func HideLevel(records store.Records, known FeatureLevel) store.Records {
	return func(visit func(store.Record) error) error {
		newer := false
		err := records(func(r store.Record) error {
			if isLevel(r) && FeatureLevel(binary.BigEndian.Uint16(r.Value)) > known {
				newer = true
				r.Value = slices.Concat(binary.BigEndian.AppendUint16(nil, uint16(known)), r.Value)
			}
			return visit(r)
		})
		if err != nil || !newer {
			return err
		}
		return visit(restoreGuard)
	}
}

// RevealLevel is the reverse of HideLevel.
func RevealLevel(records store.Records) store.Records {
	return func(visit func(store.Record) error) error {
		return records(func(r store.Record) error {
			if bytes.Equal(r.Bucket, restoreGuard.Bucket) && bytes.Equal(r.Key, restoreGuard.Key) {
				return nil
			}
			if isLevel(r) && len(r.Value) == 4 {
				r.Value = r.Value[2:]
			}
			return visit(r)
		})
	}
}

func isLevel(r store.Record) bool {
	return bytes.Equal(r.Bucket, store.Meta) && bytes.Equal(r.Key, metaLevel)
}

var metaVersion2Clients = []byte("version2_clients")

// noteVersion2Clients remembers, when a cluster leaves Version2Level, that clients have been fetching its backups.
func (tx *Tx) noteVersion2Clients() error {
	backups, err := tx.Backups()
	if err != nil || !slices.ContainsFunc(backups, func(b Backup) bool { return !b.Scheduled }) {
		return err
	}
	return tx.putRaw(store.Meta, metaVersion2Clients, []byte{1})
}

// HasVersion2Clients reports whether a backup command that names no format may have been receiving encrypted backups
// from this cluster.
func (tx *Tx) HasVersion2Clients() bool {
	return tx.FeatureLevel() == Version2Level || tx.raw(store.Meta, metaVersion2Clients) != nil
}
