package state

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"

	"kiosc/cluster/fault"
)

var bucketLogo = bucket("logo") // hash → Picture; at most one

// LogoSet replaces the site's logo, or removes it if the picture has no data.
type LogoSet struct {
	Picture Picture
}

func (c *LogoSet) apply(tx *Tx) (any, error) {
	data := c.Picture.Data
	if len(data) == 0 {
		return nil, tx.clear(bucketLogo, nil)
	}
	if len(data) > MaxPicture || !slices.Contains(pictureTypes, c.Picture.Type) {
		return nil, fault.Field("picture", "The logo is too large or has an unsupported format.")
	}
	sum := sha256.Sum256(data)
	return nil, errors.Join(tx.clear(bucketLogo, nil), tx.put(bucketLogo, hex.AppendEncode(nil, sum[:8]), c.Picture))
}

// LogoHash identifies the current logo. It is empty if the site has none.
func (tx *Tx) LogoHash() string {
	for hash := range tx.all(bucketLogo, nil) {
		return string(hash)
	}
	return ""
}

// Logo returns the current logo if it has this hash.
func (tx *Tx) Logo(hash string) (p Picture, ok bool, err error) {
	return get[Picture](tx, bucketLogo, []byte(hash))
}
