package contentstore_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob"
	"kiosc/cluster/state"
	"kiosc/manager/node/contentstore"
)

func TestVerifyNext_ReadsEachObjectOncePerPass(t *testing.T) {
	const objects, size, days = 40, 1000, 4
	found := make(map[string]int)
	f := newFixture(t, state.Level7, contentstore.Section{Prefix: "blobs/",
		Corrupt: func(_ context.Context, _ blob.Store, key string) error {
			found[key]++
			return nil
		}})
	store, err := f.content.Store()
	require.NoError(t, err)
	want := make(map[string]int)
	for i := range objects {
		content := fmt.Sprintf("%0*d", size, i)
		key := fmt.Sprintf("blobs/%x", sha256.Sum256([]byte(content)))
		if i > 0 {
			content, want[key] = strings.Repeat("x", size), 1
		}
		require.NoError(t, store.Put(t.Context(), key, strings.NewReader(content), size))
	}
	f.budget.Store(objects*size/days + 1)
	close(f.release)
	for day := 1; day <= days; day++ {
		before := len(found)
		_, err := f.content.VerifyNext(t.Context())
		require.ErrorContains(t, err, "Missing or damaged items")
		require.Less(t, len(found)-before, objects/2)
		f.View(func(tx *state.Tx) error {
			v, err := tx.Verification()
			require.NotZero(t, v.At)
			require.Equal(t, day == days, !v.ReadAt.IsZero())
			return err
		})
	}
	require.Equal(t, want, found)
}
