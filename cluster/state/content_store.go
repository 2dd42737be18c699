package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/store"
)

var (
	metaContentStore = []byte("content_store")
	metaBackups      = []byte("backups")
)

// TopicContentStore wakes those who use the content store.
const TopicContentStore = "content-store"

// ContentStore identifies the store that holds the site's archived images and volume snapshots.
type ContentStore struct {
	// ID equals the ID in the store's marker. It is empty until the first content is written.
	ID string `cbor:",omitempty"`
	// Location is the directory or S3 URL at which the store was last seen. It is empty for a manager's data directory.
	Location string `cbor:",omitempty"`
	// FrozenBy is the ID of the manager that is completing a migration. The store is read-only meanwhile.
	FrozenBy string `cbor:",omitempty"`
	// RestoredAt is when the state was last restored from a backup.
	RestoredAt time.Time `cbor:",omitzero"`
	// WasReset means that the store has replaced a lost one since then. It needs Level7.
	WasReset bool `cbor:",omitempty"`
}

// ContentStore returns the record of the content store, or the zero value.
func (tx *Tx) ContentStore() (ContentStore, error) {
	s, _, err := get[ContentStore](tx, store.Meta, metaContentStore)
	return s, err
}

func (s *ContentStore) save(tx *Tx) error {
	tx.touch(TopicContentStore)
	return tx.put(store.Meta, metaContentStore, s)
}

// ContentStoreSet changes the record of the content store, if it still has the ID WasID and the freeze WasFrozenBy.
type ContentStoreSet struct {
	WasID, WasFrozenBy     string
	ID, Location, FrozenBy string
	// Reset means that the new store may have other content than the old one.
	Reset bool `cbor:",omitempty"`
}

func (c *ContentStoreSet) apply(tx *Tx) (any, error) {
	s, err := tx.ContentStore()
	if err != nil {
		return nil, err
	}
	if s.ID != c.WasID || s.FrozenBy != c.WasFrozenBy {
		return nil, fault.New(fault.Conflict, "The content store was changed concurrently. Try again.")
	}
	s.ID, s.Location, s.FrozenBy = c.ID, c.Location, c.FrozenBy
	if c.Reset {
		s.WasReset = tx.FeatureLevel() >= Level7
		if err := errors.Join(tx.awaitSnapshotAdoption(), tx.delete(store.Meta, metaVerification)); err != nil {
			return nil, err
		}
	}
	return nil, s.save(tx)
}

// ContentStoreRestored follows the restore of a backup. It forgets the location, so that a restored copy of a site
// never uses the store of the original unless it is configured to.
type ContentStoreRestored struct {
	At time.Time
}

func (c *ContentStoreRestored) apply(tx *Tx) (any, error) {
	s, err := tx.ContentStore()
	if err != nil {
		return nil, err
	}
	s.Location, s.FrozenBy, s.RestoredAt, s.WasReset = "", "", c.At, false
	return nil, s.save(tx)
}

// Backup records when a backup of the state was started, so that the content it refers to is kept.
type Backup struct {
	At        time.Time
	Scheduled bool `cbor:",omitempty"`
	// Unconfirmed means that the backup is not known to have succeeded. It may exist all the same.
	Unconfirmed bool `cbor:",omitempty"`
}

// Backups lists the recorded backups, oldest first.
func (tx *Tx) Backups() ([]Backup, error) {
	list, _, err := get[[]Backup](tx, store.Meta, metaBackups)
	return list, err
}

// BackupsRecorded adds a backup, unless its time is zero, and forgets those that are no longer retained.
type BackupsRecorded struct {
	Add Backup
	// Manual and scheduled backups before these times are forgotten.
	ManualSince, ScheduledSince time.Time
}

func (c *BackupsRecorded) needs() FeatureLevel {
	if c.Add.Unconfirmed {
		return Level7
	}
	return 0
}

func (c *BackupsRecorded) apply(tx *Tx) (any, error) {
	list, err := tx.Backups()
	if err != nil {
		return nil, err
	}
	add := c.Add
	same := func(b Backup) bool { return b.At.Equal(add.At) && b.Scheduled == add.Scheduled }
	if i := slices.IndexFunc(list, same); i >= 0 && !list[i].Unconfirmed {
		add.Unconfirmed = false // the record also stands for a backup that has succeeded
	}
	list = slices.DeleteFunc(list, func(b Backup) bool {
		return same(b) ||
			b.Scheduled && b.At.Before(c.ScheduledSince) || !b.Scheduled && b.At.Before(c.ManualSince)
	})
	if !add.At.IsZero() {
		list = append(list, add)
		slices.SortStableFunc(list, func(a, b Backup) int { return a.At.Compare(b.At) })
	}
	return nil, tx.put(store.Meta, metaBackups, list)
}
