package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
)

const (
	// MaxSizeSamples limits the samples of one SizesMeasured.
	MaxSizeSamples = 500
	// maxSize keeps sums of reported sizes from overflowing.
	maxSize = 1 << 50

	// A small change is recorded after smallChangeAfter, and an unchanged size after noChangeAfter.
	smallChangeAfter = 10 * time.Minute
	noChangeAfter    = 12 * time.Hour
)

// SizesMeasured records sizes on a Docker host, notifies their owners, and stops the instances that must not grow.
// Agents are not trusted: samples of volumes and instances on other hosts are ignored.
type SizesMeasured struct {
	Node string
	// LowDisk means that the host is low on disk space.
	LowDisk bool `cbor:",omitempty"`
	Samples []SizeSample
	At      time.Time
}

// SizeSample is the size of a volume or, if Volume is zero, of the writable layer of its only user.
type SizeSample struct {
	Volume VolumeRef `cbor:",omitzero"`
	// Users are the Docker containers that could write to it during the measurement.
	Users []DiskUser `cbor:",omitempty"`
	Bytes int64
	// Filling means that its growth has nearly filled the host's disk.
	Filling bool `cbor:",omitempty"`
	At      time.Time
}

// DiskUser is a Docker container of an instance.
type DiskUser struct {
	Instance, DockerID string
}

// sizeChange is the effect of a sample.
type sizeChange struct {
	bucket, key []byte
	next        sizeRecord
	limit       int64
	news        sizeNews
	// volume is nil for a writable layer, which belongs to writers[0].
	volume  *VolumeInfo
	writers []Instance
}

func (c *SizesMeasured) apply(tx *Tx) (any, error) {
	if len(c.Samples) > MaxSizeSamples {
		return nil, fault.New(fault.Invalid, "The report lists too many volumes.")
	}
	if tx.FeatureLevel() < ReleaseA3110a68 {
		return nil, nil
	}
	volumes := tx.Volumes()
	for _, s := range c.Samples {
		change, err := c.change(volumes, s)
		if err == nil && change != nil {
			err = errors.Join(tx.put(change.bucket, change.key, change.next), change.react(tx, c.At))
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// KeepNews drops the samples that are not worth an entry in the Raft log.
func (c *SizesMeasured) KeepNews(tx *Tx) (err error) {
	volumes := tx.Volumes()
	c.Samples = slices.DeleteFunc(c.Samples, func(s SizeSample) bool {
		change, unreadable := c.change(volumes, s)
		err = errors.Join(err, unreadable)
		return change == nil
	})
	return err
}

// change returns nil if the sample is invalid or changes nothing of importance.
func (c *SizesMeasured) change(vs *Volumes, s SizeSample) (*sizeChange, error) {
	if s.Bytes < 0 || s.Bytes > maxSize || c.Node == "" {
		return nil, nil
	}
	s.Filling = s.Filling && c.LowDisk
	if s.Volume == (VolumeRef{}) {
		return c.layerChange(vs.tx, s)
	}
	return c.volumeChange(vs, s)
}

func (c *SizesMeasured) volumeChange(vs *Volumes, s SizeSample) (*sizeChange, error) {
	if !s.Volume.valid() {
		return nil, nil
	}
	v, err := vs.Describe(s.Volume)
	if err != nil || v.Home() != c.Node || v.record.Reserved {
		return nil, err
	}
	change := &sizeChange{bucket: bucketVolumeSizes, key: v.key(), volume: &v}
	for _, user := range s.Users {
		in, ok, err := c.instanceOf(vs.tx, user)
		if err != nil {
			return nil, err
		}
		listed := slices.ContainsFunc(change.writers, func(other Instance) bool { return other.ID == in.ID })
		if _, mounts := in.mountOf(v.VolumeRef); ok && mounts && in.Status.Active() && !listed {
			change.writers = append(change.writers, in)
		}
	}
	old, _, recordErr := get[sizeRecord](vs.tx, change.bucket, change.key)
	change.limit, err = vs.Limit(&v)
	r := sizeRecord{Bytes: s.Bytes, At: s.At, sizeVerdict: old.sizeVerdict}
	change.news, r.Epoch = r.judge(s.Bytes, change.limit), v.record.Epoch
	r.Settling = r.Settling && len(change.writers) < len(s.Users)
	// A deleted file leaves the volume before it frees its blocks, and an open one only when the app stops.
	emptied := vs.tx.FeatureLevel() >= Level7 && !s.Filling && s.Bytes < old.Bytes/2
	r.Filled = r.Filled && c.LowDisk && !emptied
	switch {
	case s.Filling && (!r.Filled || len(change.writers) > 0):
		change.news = sizeFillsDisk
		r.Filled, r.Strikes, r.Settling = true, max(r.Strikes+1, strikesForSmallFiles), len(s.Users) > 0
	case change.news == sizeGrown:
		r.Strikes, r.Settling = r.Strikes+1, len(s.Users) > 0
	case r.Baseline == 0 && !r.Filled:
		r.Strikes = 0
	}
	return change.to(old, r, len(s.Users) == 0), errors.Join(err, recordErr)
}

func (c *SizesMeasured) layerChange(tx *Tx, s SizeSample) (*sizeChange, error) {
	if len(s.Users) != 1 {
		return nil, nil
	}
	in, ok, err := c.instanceOf(tx, s.Users[0])
	if err != nil || !ok {
		return nil, err
	}
	change := &sizeChange{bucket: bucketLayerSizes, key: key(in.ID), writers: []Instance{in}}
	old, _, recordErr := get[sizeRecord](tx, change.bucket, change.key)
	if old.DockerID != in.DockerID {
		old = sizeRecord{}
	}
	change.limit, err = tx.LayerLimit(&in)
	r := sizeRecord{Bytes: s.Bytes, At: s.At, DockerID: in.DockerID, sizeVerdict: old.sizeVerdict}
	if change.news = r.judge(s.Bytes, change.limit); s.Filling {
		change.news = sizeFillsDisk
	} else if change.news == sizeGrown && !in.Status.Active() {
		change.news = sizeUnremarkable // it has stopped anyway
	}
	if change.news >= sizeGrown && (in.DiscardsLayer() || in.vacates()) {
		return nil, errors.Join(err, recordErr)
	}
	return change.to(old, r, !in.Status.Active()), errors.Join(err, recordErr)
}

// instanceOf returns the instance on this host that a Docker container currently belongs to.
func (c *SizesMeasured) instanceOf(tx *Tx, user DiskUser) (in Instance, ok bool, err error) {
	if user.Instance == "" || user.DockerID == "" {
		return in, false, nil
	}
	in, ok, err = tx.Instance(user.Instance)
	return in, ok && in.Node == c.Node && in.DockerID == user.DockerID, err
}

// to completes the change, or returns nil if the next record differs too little. An idle size is final.
func (c *sizeChange) to(old, next sizeRecord, idle bool) *sizeChange {
	age, difference := next.At.Sub(old.At).Abs(), max(next.Bytes-old.Bytes, old.Bytes-next.Bytes)
	if c.news == sizeUnremarkable && next.sizeVerdict == old.sizeVerdict && age < noChangeAfter &&
		difference < max(1<<20, old.Bytes/20) && (difference == 0 || !idle && age < smallChangeAfter) {
		return nil
	}
	c.next = next
	return c
}

// mountOf returns the path at which the instance mounts a volume.
func (in *Instance) mountOf(r VolumeRef) (path string, ok bool) {
	for _, v := range in.Spec.Volumes {
		if in.Project == r.Project && v.Name == r.Name {
			return v.Path, true
		}
	}
	return "", false
}
