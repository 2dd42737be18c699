package state

import (
	"encoding/binary"
	"errors"
	"fmt"

	"kiosc/cluster/store"
	"kiosc/cluster/validate"
)

var metaLevel = []byte("level")

// FeatureLevel is how far the features of a cluster go. It says which commands, and which values in them, all of its
// managers know. A kiosc that adds any has the next level, and proposes them only if the cluster has reached it: an
// older manager could not apply them, and its state would differ from the others'.
//
// What the state's buckets hold changes its form only when a level is reached, at one place of the log on all managers,
// and never when a file is opened: snapshots go to older managers, too.
type FeatureLevel = validate.FeatureLevel

// KnownLevel is the highest feature level that this kiosc knows. Level 0 is that of managers that report none.
const KnownLevel = Level7

// The feature levels; see package validate. Gates in this package are permanent, because old logs must replay. For
// other gates, see docs/internals/stored-format.md.
const (
	Level2          = validate.Level2
	Level3          = validate.Level3
	Release090      = validate.Release090
	Level5          = validate.Level5
	ReleaseA3110a68 = validate.ReleaseA3110a68
	Level7          = validate.Level7
)

// later is a command that may hold values which came after the command itself.
type later interface {
	// needs is the feature level of the newest of them.
	needs() FeatureLevel
}

// LevelOf is the feature level that a cluster must have reached for the command to be proposed.
func LevelOf(c Command) FeatureLevel {
	r, _ := rowOf(c)
	level := r.level
	if l, ok := c.(later); ok {
		level = max(level, l.needs())
	}
	return level
}

// ErrNewer says that the cluster uses what this kiosc doesn't know. Going on would make its state differ from the
// others'.
var ErrNewer = errors.New("the cluster uses features that this version of Kiosc does not support; install the same " +
	"version as on the other managers and restart this one")

// FeatureLevelReached says that all managers know a feature level. It is proposed by the leader, which has heard so
// from each.
type FeatureLevelReached struct {
	Level FeatureLevel
}

func (c *FeatureLevelReached) apply(tx *Tx) (any, error) {
	if c.Level > KnownLevel {
		return nil, fmt.Errorf("%w (feature level %d)", ErrNewer, c.Level)
	}
	if c.Level <= tx.FeatureLevel() {
		return nil, nil
	}
	before := tx.FeatureLevel()
	reachesLevel6 := before < ReleaseA3110a68 && c.Level >= ReleaseA3110a68
	if reachesLevel6 {
		if err := tx.splitRecords(); err != nil {
			return nil, err
		}
	}
	if err := tx.putRaw(store.Meta, metaLevel, binary.BigEndian.AppendUint16(nil, uint16(c.Level))); err != nil {
		return nil, err
	}
	if reachesLevel6 {
		if err := errors.Join(tx.buildUserIndexes(), tx.countUserWrite()); err != nil {
			return nil, err
		}
	}
	if before < Level7 {
		if err := errors.Join(tx.openReviews(), tx.watchExistingApps()); err != nil {
			return nil, err
		}
	}
	if before == Version2Level {
		if err := tx.noteVersion2Clients(); err != nil {
			return nil, err
		}
	}
	return nil, tx.indexUserNames()
}

// FeatureLevel is the feature level that the cluster has reached. It never falls.
func (tx *Tx) FeatureLevel() FeatureLevel {
	if v := tx.raw(store.Meta, metaLevel); v != nil {
		return FeatureLevel(binary.BigEndian.Uint16(v))
	}
	return 0
}

// FeatureLevel is Tx.FeatureLevel of the current state.
func (s *Store) FeatureLevel() (level FeatureLevel, err error) {
	err = s.View(func(tx *Tx) error {
		level = tx.FeatureLevel()
		return nil
	})
	return level, err
}
