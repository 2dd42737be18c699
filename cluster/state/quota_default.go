package state

import (
	"cmp"
	"errors"

	"kiosc/cluster/spec"
)

// Limits are the CPU and memory limits of one instance. 0 is unset.
type Limits struct {
	MilliCPUs, MemoryBytes int64 `cbor:",omitempty"`
}

// MinLimits are the lowest limits that Docker accepts.
var MinLimits = Limits{MilliCPUs: 10, MemoryBytes: 6 << 20}

// Under a quota without a configured default, an instance gets builtinLimits, or less so that builtinInstances fit.
// Apply stores the result, so a change needs a new feature level.
var builtinLimits = Limits{MilliCPUs: 1000, MemoryBytes: 2 << 30}

const builtinInstances = 4

// For returns the defaults that apply to the settings: those of a resource with neither a limit nor a reservation.
func (l Limits) For(s *spec.Spec) Limits {
	if s.LimitMilliCPUs > 0 || s.ReservedMilliCPUs > 0 {
		l.MilliCPUs = 0
	}
	if s.LimitMemory > 0 || s.ReservedMemory > 0 {
		l.MemoryBytes = 0
	}
	return l
}

// Limits returns the limits that Docker enforces.
func (in *Instance) Limits() Limits {
	defaults := in.Defaults.For(&in.Spec)
	return Limits{cmp.Or(in.Spec.LimitMilliCPUs, defaults.MilliCPUs), cmp.Or(in.Spec.LimitMemory, defaults.MemoryBytes)}
}

// DefaultLimits returns the Defaults that an instance with these settings gets at its next start.
func (tx *Tx) DefaultLimits(project string, s *spec.Spec) (Limits, error) {
	if tx.FeatureLevel() < Level7 {
		return Limits{}, nil
	}
	own, _, ownErr := get[Quota](tx, bucketQuotas, key(project))
	site, _, siteErr := get[Quota](tx, bucketQuotas, []byte(quotaSite))
	instances := int64(max(1, s.Replicas, s.MinInstances) + 1) // a deployment starts one more
	fit := func(configured, builtin, least, step int64, quotas ...*int64) int64 {
		limit, shares := configured, instances
		if configured == 0 {
			shares = max(shares, builtinInstances)
		}
		for _, quota := range quotas {
			if quota != nil {
				limit = max(least, min(cmp.Or(limit, builtin), *quota/shares/step*step))
			}
		}
		return limit
	}
	return Limits{
		MilliCPUs: fit(cmp.Or(own.Defaults.MilliCPUs, site.Defaults.MilliCPUs), builtinLimits.MilliCPUs,
			MinLimits.MilliCPUs, 10, own.MilliCPUs, site.MilliCPUs),
		MemoryBytes: fit(cmp.Or(own.Defaults.MemoryBytes, site.Defaults.MemoryBytes), builtinLimits.MemoryBytes,
			MinLimits.MemoryBytes, 1<<20, own.MemoryBytes, site.MemoryBytes),
	}, errors.Join(ownErr, siteErr)
}

// admit gives a starting instance the current default limits, and checks the quotas. before is its share until now.
func (in *Instance) admit(tx *Tx, before Used) error {
	defaults, err := tx.DefaultLimits(in.Project, &in.Spec)
	if err != nil {
		return err
	}
	former := in.Defaults
	in.Defaults = defaults
	if err = tx.checkQuota(in.Project, before, in.used()); err == nil {
		return nil
	}
	// A new quota or default must not prevent the restart of an instance that keeps its share.
	if in.Defaults = former; in.used() == before {
		return nil
	}
	return err
}
