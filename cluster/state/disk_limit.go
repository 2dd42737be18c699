package state

import (
	"cmp"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// SizeLimit is the administrators' rule for each volume, or for each writable layer, in bytes. 0 is unset.
type SizeLimit struct {
	// Default applies unless a container sets a limit. Max overrides both.
	Default, Max int64 `cbor:",omitempty"`
}

// Effective returns the limit for a container's own, which is 0 if unset. The result is 0 for no limit.
func (l SizeLimit) Effective(own int64) int64 {
	limit := cmp.Or(own, l.Default, l.Max)
	if l.Max > 0 {
		return min(limit, l.Max)
	}
	return limit
}

func (l SizeLimit) or(site SizeLimit) SizeLimit {
	return SizeLimit{Default: cmp.Or(l.Default, site.Default), Max: cmp.Or(l.Max, site.Max)}
}

// SizeLimitsOf returns the rules for a project. Each of its values replaces the site's.
func (tx *Tx) SizeLimitsOf(project string) (volume, layer SizeLimit, err error) {
	site, _, err := get[Quota](tx, bucketQuotas, []byte(quotaSite))
	if err != nil {
		return volume, layer, err
	}
	own, _, err := get[Quota](tx, bucketQuotas, key(project))
	return own.Volume.or(site.Volume), own.Layer.or(site.Layer), err
}

// Limit returns the size limit of a volume in bytes, or 0 for none. If its containers differ, the largest applies.
func (vs *Volumes) Limit(v *VolumeInfo) (int64, error) {
	rule, _, err := vs.tx.SizeLimitsOf(v.Project)
	var own int64
	for i := range v.Containers {
		own = max(own, v.Containers[i].Spec.VolumeLimit)
	}
	return rule.Effective(own), err
}

func (tx *Tx) LayerLimit(in *Instance) (int64, error) {
	_, rule, err := tx.SizeLimitsOf(in.Project)
	return rule.Effective(in.Spec.LayerLimit), err
}

// Sizes are sampled, so an app writes a little more before each stop. These steps bound the sum of that growth, while
// the app can still start and delete files.
const (
	strikesForSmallFiles = 2
	strikesForNoWrites   = 4
	strikesForNoStart    = 8 // only new directories and empty files can lead here

	cleanupFileSize = 1 << 20
)

// MaxFileSize returns the size beyond which an instance that starts now cannot write to any file, or nil for no limit.
// It returns a user-facing error if the instance must not start.
func (tx *Tx) MaxFileSize(in *Instance) (*int64, error) {
	volumes, strikes := tx.Volumes(), 0
	for _, mount := range in.Spec.Volumes {
		ref := VolumeRef{in.Project, mount.Name}
		r, _, err := get[sizeRecord](tx, bucketVolumeSizes, ref.key())
		if err != nil {
			return nil, err
		}
		if r.Strikes == 0 {
			continue
		}
		v, err := volumes.Describe(ref)
		if err != nil {
			return nil, err
		}
		size, err := volumes.Size(&v) // the limit may have been raised since the measurement
		if err != nil {
			return nil, err
		}
		if size.MeasuredAt.IsZero() || r.Epoch != v.record.Epoch || !r.Filled && !exceeds(size.Bytes, size.Limit) {
			continue
		}
		if strikes = max(strikes, r.Strikes); strikes >= strikesForNoStart {
			return nil, fault.New(fault.Conflict, msg.New("The volume at %s has kept growing after %d stops for disk "+
				"space. Export it and import a smaller archive, delete it, or ask for more space.", mount.Path, strikes))
		}
	}
	switch {
	case strikes >= strikesForNoWrites:
		return new(int64(0)), nil
	case strikes >= strikesForSmallFiles:
		return new(int64(cleanupFileSize)), nil
	}
	return nil, nil
}

func exceeds(size, limit int64) bool { return limit > 0 && size > limit }

// growthAllowance lets an app that is over its limit write the lock files and logs that it needs to start.
func growthAllowance(limit int64) int64 { return min(max(limit/100, 1<<20), 100<<20) }

// sizeNews is the most important consequence of a measurement.
type sizeNews uint8

const (
	sizeUnremarkable sizeNews = iota
	sizeNearLimit
	sizeOverLimit
	sizeGrown // while over the limit
	sizeFillsDisk
)

// judge updates the verdict for a new size.
func (v *sizeVerdict) judge(size, limit int64) (news sizeNews) {
	switch {
	case limit == 0 || size < limit/10*7:
		v.Warned = false
	case !v.Warned && size >= limit/10*8:
		v.Warned, news = true, sizeNearLimit
	}
	switch allowance := growthAllowance(limit); {
	case !exceeds(size, limit):
		v.Baseline = 0
	case v.Baseline == 0: // the limit may be new, so it takes a second measurement to show growth
		v.Baseline, news = size, sizeOverLimit
	case v.Settling || size < v.Baseline-allowance:
		v.Baseline = size
	case size > v.Baseline+allowance:
		v.Baseline, news = size, sizeGrown
	}
	return news
}
