package store_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/store"
)

func TestCreate_KeepsEveryRecord(t *testing.T) {
	const count = 200 // 20 MB, which take several transactions; the first value is empty
	record := func(i int) store.Record {
		return store.Record{
			Bucket: fmt.Append(nil, "bucket", i/50),
			Key:    fmt.Appendf(nil, "%03d", i),
			Value:  bytes.Repeat([]byte{byte(i)}, i*1000),
		}
	}
	path := filepath.Join(t.TempDir(), "state.db")
	require.NoError(t, store.Create(path, func(visit func(store.Record) error) error {
		for i := range count {
			r := record(i)
			require.NoError(t, visit(r))
			clear(r.Key) // readers reuse their buffers
			clear(r.Value)
		}
		return nil
	}))
	f, err := os.Open(path)
	require.NoError(t, err)
	require.NoError(t, os.Remove(path))
	seen := 0
	require.NoError(t, store.ReadRecords(f, func(r store.Record) error {
		require.Equal(t, record(seen), r)
		seen++
		return nil
	}))
	require.Equal(t, count, seen)
}
