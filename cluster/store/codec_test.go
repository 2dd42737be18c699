package store_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/store"
)

func TestPut_RejectsWhatCannotBeRead(t *testing.T) {
	var nested any
	for range 17 {
		nested = []any{nested}
	}
	pairs := make(map[int]bool)
	for i := range 1<<16 + 1 {
		pairs[i] = true
	}
	s := open(t)
	put := func(key string, value any) (refused error) {
		require.NoError(t, s.Apply([]store.Change{{Index: s.AppliedIndex() + 1, Make: func(tx *store.Tx) (_, _ error) {
			refused = tx.Put(things, []byte(key), value)
			return refused, nil
		}}}))
		return refused
	}
	for name, value := range map[string]any{
		"invalid UTF-8":     struct{ Name string }{"J\xf6rg"},
		"invalid map key":   map[string]int{"\xff": 1},
		"year 10000":        time.Date(9999, 12, 31, 23, 0, 0, 0, time.FixedZone("", -5*3600)),
		"negative year":     time.Date(-1, 1, 1, 0, 0, 0, 0, time.UTC),
		"too many elements": make([]bool, 1<<20+1),
		"too many pairs":    pairs,
		"too deep":          nested,
	} {
		err := put("key", value)
		require.ErrorIs(t, err, store.ErrUnstorable, name)
		_, isTime := value.(time.Time) // the encoder itself rejects these
		require.Equal(t, !isTime, store.ExceedsLimits(err), "%s: %v", name, err)
	}
	longest := strings.Repeat("k", 32768)
	require.ErrorIs(t, put("", 1), store.ErrUnstorable)
	require.ErrorIs(t, put(longest+"k", 1), store.ErrUnstorable)
	require.NoError(t, put(longest, 1))
	require.Equal(t, map[string]uint64{longest: 1}, have(t, s))
}

func TestExceedsLimits_NotForDamage(t *testing.T) {
	for _, raw := range []string{"", "\xff", "\x65ab", "\x01", "\x61a\x01"} {
		err := store.Unmarshal([]byte(raw), new(string))
		require.Error(t, err)
		require.False(t, store.ExceedsLimits(err), "%q", raw)
	}
}
