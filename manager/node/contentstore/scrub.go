package contentstore

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"math"
	"path"
	"strconv"
	"syscall"

	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// DefaultVerifyBudget reads a terabyte in about seven weeks.
const DefaultVerifyBudget = 20 << 30

const (
	// hashSpace is the number of values that a cursor can have.
	hashSpace = 1 << 32
	// maxScrubbed bounds the memory of one run. A slice with more objects is made smaller.
	maxScrubbed = 500_000
)

// scrub reads the next slice of the store, and returns the cursor for the next run. Objects are named by their SHA-256,
// so a range of names is an even sample, and new objects need no bookkeeping.
func (s *Service) scrub(ctx context.Context, store blob.Store, report func(msg.Text)) (next uint32, err error) {
	var last state.Verification
	if err := s.cfg.Node.Store().View(func(tx *state.Tx) (err error) {
		last, err = tx.Verification()
		return err
	}); err != nil {
		return 0, err
	}
	used, err := s.usage(ctx, store)
	if err != nil {
		return 0, err
	}
	var objects int64
	for _, section := range used {
		objects += section.Objects
	}
	budget := cmp.Or(s.cfg.Settings().VerifyBudget, DefaultVerifyBudget)
	share := min(float64(budget)/float64(max(1, size(used))), maxScrubbed/float64(max(1, objects)), 1)
	from, to := uint64(0), uint64(hashSpace)
	if share < 1 {
		from = uint64(last.Cursor)
		to = min(from+uint64(math.Ceil(share*hashSpace)), hashSpace)
	}
	for _, section := range s.sections {
		if section.Corrupt != nil {
			err = cmp.Or(err, sectionError(section, scrubSection(ctx, store, section, from, to, report)))
		}
	}
	return uint32(to % hashSpace), err
}

func scrubSection(ctx context.Context, store blob.Store, section Section, from, to uint64,
	report func(msg.Text)) error {
	var keys []string
	if err := store.List(ctx, section.Prefix, func(object blob.Info) error {
		if name := path.Base(object.Key); blob.IsHash(name) {
			if at, _ := strconv.ParseUint(name[:8], 16, 32); from <= at && at < to {
				keys = append(keys, object.Key)
			}
		}
		return nil
	}); err != nil {
		return err
	}
	for _, key := range keys {
		corrupt, err := blob.IsCorrupt(ctx, store, key)
		switch {
		case errors.Is(err, syscall.EIO): // one bad sector must not keep the cursor from advancing
			report(msg.New("The object %s cannot be read: %s", key, syscall.EIO.Error()))
		case err != nil && !errors.Is(err, fs.ErrNotExist): // it may have been collected or repaired meanwhile
			return err
		case corrupt:
			report(msg.New("The object %s is corrupt.", key))
		default:
			continue
		}
		if err := section.Corrupt(ctx, store, key); err != nil {
			report(msg.New("The object %s could not be repaired: %s", key, msg.OfError(err)))
		}
	}
	return nil
}
