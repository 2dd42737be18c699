package state

import (
	"errors"
	"time"
)

var bucketVolumeSizes = bucket("volume_sizes") // project id, volume name → sizeRecord

// DiskSize is the disk usage of a volume or of a writable layer.
type DiskSize struct {
	// Bytes counts allocated blocks. Small changes are recorded late.
	Bytes int64
	// MeasuredAt is zero if the size is unknown.
	MeasuredAt time.Time
	// Limit is the effective limit in bytes, or 0 for none.
	Limit int64
}

// sizeRecord is the last recorded measurement of a volume or of a writable layer.
type sizeRecord struct {
	Bytes int64
	At    time.Time
}

// Size returns a volume's last recorded size and its limit.
func (vs *Volumes) Size(v *VolumeInfo) (DiskSize, error) {
	limit, err := vs.Limit(v)
	if err != nil || v.Home() == "" || v.record.Reserved {
		return DiskSize{Limit: limit}, err
	}
	r, _, err := get[sizeRecord](vs.tx, bucketVolumeSizes, v.key())
	return DiskSize{Bytes: r.Bytes, MeasuredAt: r.At, Limit: limit}, err
}

// deleteVolume deletes a volume's record with its size.
func (tx *Tx) deleteVolume(key []byte) error {
	return errors.Join(tx.delete(bucketVolumes, key), tx.delete(bucketVolumeSizes, key))
}
