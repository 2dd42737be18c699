package state

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

var bucketPictures = bucket("pictures") // container id → Picture

const (
	// MaxPicture is how many bytes the picture of an app has at most, and MaxPictures how many apps can have one.
	MaxPicture  = 64 << 10
	MaxPictures = 2000
)

// pictureTypes are the media types that pictures can have.
var pictureTypes = []string{"image/png", "image/jpeg"}

// Picture is what people see of an app in the gallery.
type Picture struct {
	Type string // its media type
	Data []byte
}

// PictureSet gives an app a picture in place of the one that it has; none if the picture has no data. Applied, it
// returns the Container.
type PictureSet struct {
	Container string
	Picture   Picture
}

func (c *PictureSet) apply(tx *Tx) (any, error) {
	cont, ok, err := tx.Container(c.Container)
	if err != nil || !ok {
		return nil, orNotFound(err, "There is no such app.")
	}
	at, data := []byte(cont.ID), c.Picture.Data
	if len(data) == 0 {
		cont.Picture = ""
		return cont, errors.Join(tx.delete(bucketPictures, at), cont.save(tx))
	}
	if len(data) > MaxPicture || !slices.Contains(pictureTypes, c.Picture.Type) {
		return nil, fault.Field("picture", "The thumbnail is too large or has an unsupported format.")
	}
	if cont.Picture == "" && tx.count(bucketPictures, nil, MaxPictures) >= MaxPictures {
		return nil, fault.New(fault.TooMany, msg.New("This site has reached the limit of %d thumbnails. Remove an "+
			"unused thumbnail first.", MaxPictures))
	}
	sum := sha256.Sum256(data)
	cont.Picture = hex.EncodeToString(sum[:8])
	return cont, errors.Join(tx.put(bucketPictures, at, c.Picture), cont.save(tx))
}

// Picture returns the picture of a container's app.
func (tx *Tx) Picture(container string) (p Picture, ok bool, err error) {
	return get[Picture](tx, bucketPictures, []byte(container))
}
