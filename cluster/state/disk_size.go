package state

import (
	"errors"
	"strings"
	"time"
)

var (
	bucketVolumeSizes = bucket("volume_sizes") // project id, volume name → sizeRecord
	bucketLayerSizes  = bucket("layer_sizes")  // instance id → sizeRecord
)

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
	// DockerID is the Docker container of a writable layer.
	DockerID string `cbor:",omitempty"`
	sizeVerdict
}

// sizeVerdict is what the measurements so far mean for the apps that write there.
type sizeVerdict struct {
	// Warned is set from the notification at 80 % of the limit until the size is below 70 %.
	Warned bool `cbor:",omitempty"`
	// Baseline is the size from which growth counts. It is 0 within the limit.
	Baseline int64 `cbor:",omitempty"`
	// Strikes counts the times that a volume has grown although it must not.
	Strikes int `cbor:",omitempty"`
	// Settling means that stopped apps may still be writing. That growth must not count against their next start.
	Settling bool `cbor:",omitempty"`
	// Filled is set from the time a volume fills its host's disk until the host has enough space again.
	Filled bool `cbor:",omitempty"`
	// Epoch is that of the measured volume. A restore or an import may have freed the space since.
	Epoch uint64 `cbor:",omitempty"`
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

// LayerSize returns the last recorded size of an instance's writable layer and anonymous volumes, and their limit.
func (tx *Tx) LayerSize(in *Instance) (DiskSize, error) {
	limit, limitErr := tx.LayerLimit(in)
	r, _, err := get[sizeRecord](tx, bucketLayerSizes, key(in.ID))
	if in.DockerID == "" || r.DockerID != in.DockerID {
		r = sizeRecord{}
	}
	return DiskSize{Bytes: r.Bytes, MeasuredAt: r.At, Limit: limit}, errors.Join(limitErr, err)
}

// deleteVolume deletes a volume's record with its size.
func (tx *Tx) deleteVolume(key []byte) error {
	return errors.Join(tx.delete(bucketVolumes, key), tx.delete(bucketVolumeSizes, key), tx.indexVolume(key, false))
}

// DiskShare identifies a project's volumes, or its writable layers, on one Docker host.
type DiskShare struct {
	Node, Project string
	Layers        bool
}

// DiskTotal sums up a DiskShare.
type DiskTotal struct {
	Bytes int64
	// OverLimit counts the volumes or layers that exceeded their limits when they were last measured.
	OverLimit int
}

// DiskTotals sums up all recorded sizes.
func (tx *Tx) DiskTotals() (map[DiskShare]DiskTotal, error) {
	totals := make(map[DiskShare]DiskTotal)
	add := func(share DiskShare, r sizeRecord) {
		t := totals[share]
		totals[share] = DiskTotal{t.Bytes + r.Bytes, t.OverLimit + boolToInt(r.Baseline > 0)}
	}
	var volumeErr, layerErr error
	err := each(tx, bucketVolumeSizes, nil, func(k []byte, r sizeRecord) bool {
		project, name, _ := strings.Cut(string(k), "\x00")
		var v Volume
		if v, volumeErr = tx.Volume(VolumeRef{project, name}); v.home() != "" && !v.Reserved {
			add(DiskShare{Node: v.Host, Project: project}, r)
		}
		return volumeErr == nil
	})
	err = errors.Join(err, each(tx, bucketLayerSizes, nil, func(id []byte, r sizeRecord) bool {
		var in Instance
		if in, _, layerErr = tx.layout().addressed(string(id)); in.DockerID == r.DockerID {
			add(DiskShare{Node: in.Node, Project: in.Project, Layers: true}, r)
		}
		return layerErr == nil
	}))
	return totals, errors.Join(err, volumeErr, layerErr)
}
