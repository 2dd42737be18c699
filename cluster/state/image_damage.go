package state

import (
	"errors"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
)

var bucketDamagedBlobs = bucket("damaged_blobs") // digest → DamagedBlob

// NoticeImagesDamaged is sent when a project's images or bundles turn out to be missing or corrupt.
const NoticeImagesDamaged NoticeKind = "images_damaged"

// damageNoticeGap combines the findings of one incident, which arrive blob by blob, into one notification.
const damageNoticeGap = 24 * time.Hour

// DamagedBlob marks a blob that is missing or corrupt. An upload must write it, even if the store has an object.
type DamagedBlob struct {
	At time.Time
	// CondemnedUntil is set while the corrupt object is being deleted, which blocks its upload.
	CondemnedUntil time.Time `cbor:",omitzero"`
}

// BlobsVerified records the condition of blobs by their digests, and drops the marks that nothing refers to. Applied,
// it returns the digests of the corrupt blobs that it has condemned: those that no upload has reserved. The caller
// deletes them, and then reports them as missing.
type BlobsVerified struct {
	Missing, Corrupt, Intact []string `cbor:",omitempty"`
	At                       time.Time
}

func (c *BlobsVerified) apply(tx *Tx) (any, error) {
	for _, digest := range c.Intact {
		if err := tx.clearDamage(digest); err != nil {
			return nil, err
		}
	}
	if len(c.Intact) > 0 && len(c.Missing)+len(c.Corrupt) == 0 { // an upload should not wait for a scan
		return []string(nil), nil
	}
	before, marksErr := tx.DamagedBlobs()
	reserved, reservedErr := c.reserved(tx)
	if err := errors.Join(marksErr, reservedErr); err != nil {
		return nil, err
	}
	marks := maps.Clone(before)
	var condemned []string
	for i, digest := range slices.Concat(c.Missing, c.Corrupt) {
		if !(oci.Blob{Digest: digest}).Valid() {
			continue
		}
		mark := DamagedBlob{At: c.At}
		if old, known := before[digest]; known {
			mark.At = old.At
		}
		if i >= len(c.Missing) && !reserved[digest] {
			mark.CondemnedUntil, condemned = c.At.Add(CondemnedLife), append(condemned, digest)
		}
		marks[digest] = mark
	}
	damaged, err := tx.damagedContent(marks)
	if err != nil {
		return nil, err
	}
	obsolete := c.obsolete(marks, damaged, reserved)
	for _, digest := range slices.Sorted(maps.Keys(marks)) {
		if old, known := before[digest]; obsolete[digest] {
			err = errors.Join(err, tx.clearDamage(digest))
		} else if !known || old != marks[digest] {
			err = errors.Join(err, tx.put(bucketDamagedBlobs, []byte(digest), marks[digest]))
		}
	}
	return condemned, errors.Join(err, c.announce(tx, damaged, before))
}

// Due reports whether there is a mark that nothing refers to.
func (c *BlobsVerified) Due(tx *Tx) (bool, error) {
	marks, err := tx.DamagedBlobs()
	if err != nil || len(marks) == 0 {
		return false, err
	}
	damaged, damagedErr := tx.damagedContent(marks)
	reserved, reservedErr := c.reserved(tx)
	return len(c.obsolete(marks, damaged, reserved)) > 0, errors.Join(damagedErr, reservedErr)
}

func (c *BlobsVerified) reserved(tx *Tx) (map[string]bool, error) {
	reserved := make(map[string]bool)
	return reserved, each(tx, bucketBlobUploads, nil, func(_ []byte, u BlobUpload) bool {
		reserved[u.Digest] = reserved[u.Digest] || c.At.Sub(u.At) <= BlobUploadLife
		return true
	})
}

func (c *BlobsVerified) obsolete(marks map[string]DamagedBlob, damaged []DamagedContent,
	reserved map[string]bool) map[string]bool {
	obsolete := make(map[string]bool)
	for digest, mark := range marks {
		if !reserved[digest] && !c.At.Before(mark.CondemnedUntil) {
			obsolete[digest] = true
		}
	}
	for _, d := range damaged {
		for _, b := range d.Blobs {
			delete(obsolete, b.Digest)
		}
	}
	return obsolete
}

// announce notifies the projects in which an image or a bundle was intact until now.
func (c *BlobsVerified) announce(tx *Tx, damaged []DamagedContent, before map[string]DamagedBlob) error {
	affected, notified := make(map[string]bool), make(map[string]bool)
	for _, d := range damaged {
		known := false
		for _, b := range d.Blobs {
			if mark, ok := before[b.Digest]; ok {
				known, notified[d.Project] = true, notified[d.Project] || c.At.Sub(mark.At) < damageNoticeGap
			}
		}
		if !known {
			affected[d.Project] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(affected)) {
		p, ok, err := tx.Project(id)
		if ok && !p.Deleting && !notified[id] {
			err = tx.notifyProject(Notice{At: c.At, Kind: NoticeImagesDamaged, Project: id, About: p.Title})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (tx *Tx) clearDamage(digest string) error {
	if !tx.BlobDamaged(digest) {
		return nil
	}
	return tx.delete(bucketDamagedBlobs, []byte(digest))
}

// BlobDamaged reports whether a blob is marked as missing or corrupt.
func (tx *Tx) BlobDamaged(digest string) bool {
	return digest != "" && tx.raw(bucketDamagedBlobs, []byte(digest)) != nil
}

// DamagedAmong returns those of some blobs that are marked as missing or corrupt.
func (tx *Tx) DamagedAmong(blobs []oci.Blob) []oci.Blob {
	return slices.DeleteFunc(slices.Clone(blobs), func(b oci.Blob) bool { return !tx.BlobDamaged(b.Digest) })
}

func (tx *Tx) hasDamagedBlobs() bool { return tx.count(bucketDamagedBlobs, nil, 1) > 0 }

// DamagedBlobs returns the marks by digest.
func (tx *Tx) DamagedBlobs() (map[string]DamagedBlob, error) {
	marks := make(map[string]DamagedBlob)
	return marks, each(tx, bucketDamagedBlobs, nil, func(k []byte, mark DamagedBlob) bool {
		marks[string(k)] = mark
		return true
	})
}

// DamagedContent is either an image or a bundle, with its damaged blobs.
type DamagedContent struct {
	Project string
	Image   *ArchivedImage
	Bundle  *Bundle
	Blobs   []oci.Blob
}

// DamagedContent returns the images and then the bundles that have a damaged blob.
func (tx *Tx) DamagedContent() ([]DamagedContent, error) {
	marks, err := tx.DamagedBlobs()
	if err != nil {
		return nil, err
	}
	return tx.damagedContent(marks)
}

func (tx *Tx) damagedContent(marks map[string]DamagedBlob) (list []DamagedContent, err error) {
	if len(marks) == 0 {
		return nil, nil
	}
	add := func(d DamagedContent, blobs []oci.Blob) bool {
		d.Blobs = slices.DeleteFunc(blobs, func(b oci.Blob) bool {
			_, marked := marks[b.Digest]
			return !marked
		})
		if len(d.Blobs) > 0 {
			list = append(list, d)
		}
		return true
	}
	err = errors.Join(tx.EachArchivedImage(func(i ArchivedImage) bool {
		return add(DamagedContent{Project: i.Project, Image: &i}, i.Blobs())
	}), tx.EachBundle("", func(b Bundle) bool {
		return add(DamagedContent{Project: b.Project, Bundle: &b}, b.Blobs())
	}))
	return list, err
}

// Damage explains why something could not be recovered from the content store, in one sentence each. It is empty if
// there is no problem.
type Damage struct{ Problem, Remedy msg.Text }

// Text returns both sentences.
func (d Damage) Text() msg.Text {
	if d.Problem == "" {
		return ""
	}
	return msg.Join(" ", d.Problem, d.Remedy)
}

// ImageDamage returns the damage of an image.
func (tx *Tx) ImageDamage(i *ArchivedImage) Damage {
	if len(tx.DamagedAmong(i.Blobs())) == 0 {
		return Damage{}
	}
	return Damage{
		Problem: msg.New("The stored copy of the image %s is damaged.", ShortImage(i.Name)),
		Remedy:  "If Kiosc cannot copy it from a Docker host automatically, push the same image again.",
	}
}
