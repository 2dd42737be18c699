package blob

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"path"
	"strings"
)

// IsHash reports whether a name is a SHA-256 in lowercase hexadecimal digits.
func IsHash(name string) bool {
	return len(name) == 2*sha256.Size && strings.Trim(name, "0123456789abcdef") == ""
}

// IsCorrupt reports whether an object's content differs from the SHA-256 that ends its key.
func IsCorrupt(ctx context.Context, store Store, key string) (bool, error) {
	content, err := store.Get(ctx, key, 0, -1)
	if err != nil {
		return false, err
	}
	defer content.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, content); err != nil {
		return false, err
	}
	return hex.EncodeToString(sum.Sum(nil)) != path.Base(key), nil
}
