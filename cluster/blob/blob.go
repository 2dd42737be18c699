// Package blob defines storage for objects that are too large for Raft.
//
// Invariants of every implementation:
//   - An object is stored completely and durably, or not at all.
//   - No object is held in memory, and no key leads outside the store.
package blob

import (
	"context"
	"io"
	"time"
)

// Store holds objects by key. A key is a relative path with slashes, as in fs.ValidPath. Errors for missing objects
// match fs.ErrNotExist. A Store is safe for concurrent use.
type Store interface {
	// Put creates or replaces an object. size is -1 if it is unknown. If r fails, nothing changes.
	Put(ctx context.Context, key string, r io.Reader, size int64) error
	// Get reads length bytes from offset, or the rest of the object if length is -1.
	Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error)
	Stat(ctx context.Context, key string) (Info, error)
	// List calls f for each object below a prefix that ends in a slash, or for all if it is empty.
	List(ctx context.Context, prefix string, f func(Info) error) error
	// Delete succeeds if the object does not exist.
	Delete(ctx context.Context, key string) error
}

// Info describes an object.
type Info struct {
	Key      string
	Size     int64
	Modified time.Time
}
