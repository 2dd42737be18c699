package state

import "cmp"

// DiskLimits is the feature level from which volumes and writable layers are measured and limited.
const DiskLimits FeatureLevel = 6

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

// Limit returns the size limit of a volume in bytes, or 0 for none.
func (vs *Volumes) Limit(v *VolumeInfo) (int64, error) {
	rule, _, err := vs.tx.SizeLimitsOf(v.Project)
	return rule.Effective(0), err
}
