package state

import (
	"cmp"
	"math"
	"strconv"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

var (
	bucketQuotas = bucket("quotas") // project id, or site → Quota
	bucketUsed   = bucket("used")   // project id, or site → Used
)

// Quota bounds what a project, or the whole site, may have. A nil number bounds nothing.
type Quota struct {
	// Running counts containers from the wish to start one until it is stopped.
	Running *int64
	// MilliCPUs (thousandths of a CPU) and MemoryBytes count the limits of these containers, and the reservation of one
	// without a limit. One that has neither gets a default limit; below feature level 7, it cannot start.
	MilliCPUs, MemoryBytes *int64
	// FileBytes counts small files, uploads under way included.
	FileBytes *int64
	// ImageBytes counts pushed images.
	ImageBytes *int64 `cbor:",omitempty"`
	// Volume and Layer limit each volume and each writable layer, not their sum.
	Volume, Layer SizeLimit `cbor:",omitzero"`
	// Defaults are for instances without limits; see DefaultLimits. A project's values replace the site's.
	Defaults Limits `cbor:",omitzero"`
}

func (q Quota) validate() error {
	f := fault.Fields{}
	for field, n := range map[string]*int64{"running": q.Running, "cpus": q.MilliCPUs, "memory": q.MemoryBytes,
		"files": q.FileBytes, "volume_default": &q.Volume.Default, "volume_max": &q.Volume.Max,
		"layer_default": &q.Layer.Default, "layer_max": &q.Layer.Max, "images": q.ImageBytes,
		"cpu_default": &q.Defaults.MilliCPUs, "memory_default": &q.Defaults.MemoryBytes} {
		if n != nil && (*n < 0 || *n > spec.MaxQuota) {
			f.Add(field, "Enter 0 or a positive number, or leave the field empty for no quota.")
		}
	}
	return f.Err()
}

// Used is what counts against a quota for containers.
type Used struct {
	Running                int64
	MilliCPUs, MemoryBytes int64
}

// quotaSite is the key of the whole site's quota and use; no project has this id.
const quotaSite = "site"

// QuotaSet replaces the quota of a project, or the site's where Project is empty. What runs goes on. Applied, it
// returns the Quota.
type QuotaSet struct {
	Project string
	Quota   Quota
	User    string // name of who has set it
	At      time.Time
}

func (c *QuotaSet) needs() FeatureLevel {
	if c.Quota.Defaults != (Limits{}) {
		return Level7
	}
	if c.Quota.ImageBytes != nil {
		return ReleaseA3110a68
	}
	if c.Quota.Volume != (SizeLimit{}) || c.Quota.Layer != (SizeLimit{}) {
		return ReleaseA3110a68
	}
	return 0
}

func (c *QuotaSet) apply(tx *Tx) (any, error) {
	if err := c.Quota.validate(); err != nil {
		return nil, err
	}
	if c.Project == "" {
		return c.Quota, tx.put(bucketQuotas, []byte(quotaSite), c.Quota)
	}
	p, ok, err := tx.Project(c.Project)
	if err != nil || !ok {
		return nil, orNotFound(err, "There is no such project.")
	}
	if p.Type != TypeProject {
		return nil, fault.New(fault.Invalid, "Quotas apply only to projects, because categories have no apps or files.")
	}
	return c.Quota, tx.put(bucketQuotas, []byte(c.Project), c.Quota)
}

// QuotaOf returns the quota of a project, and what is used of it.
func (tx *Tx) QuotaOf(project string) (q Quota, used Used, err error) {
	if q, _, err = get[Quota](tx, bucketQuotas, []byte(project)); err == nil {
		used, _, err = get[Used](tx, bucketUsed, []byte(project))
	}
	return q, used, err
}

// SiteQuota is QuotaOf for the whole site.
func (tx *Tx) SiteQuota() (Quota, Used, error) { return tx.QuotaOf(quotaSite) }

// removeQuota forgets the quota of a project that goes.
func (tx *Tx) removeQuota(project string) error { return tx.delete(bucketQuotas, []byte(project)) }

// counts tells whether the container counts as running: from the wish to start it until it is stopped.
func (in *Instance) counts() bool {
	if in.Status.Pending() && (in.Status.Action == Stop || in.Status.Action == Delete) {
		return in.Status.State == Running || in.Status.State == Restarting || in.Status.State == Paused ||
			in.Status.State == Pulling || in.Status.State == Created
	}
	return in.Status.Active()
}

// used is what the container takes of quotas.
func (in *Instance) used() (u Used) {
	if !in.counts() {
		return u
	}
	l := in.Limits()
	return Used{1, cmp.Or(l.MilliCPUs, in.Spec.ReservedMilliCPUs), cmp.Or(l.MemoryBytes, in.Spec.ReservedMemory)}
}

func (u Used) plus(sign int64, v Used) Used {
	return Used{u.Running + sign*v.Running, u.MilliCPUs + sign*v.MilliCPUs, u.MemoryBytes + sign*v.MemoryBytes}
}

// countUse updates the totals for a change in an instance's share of quotas.
func countUse(tx *Tx, project string, before, after Used) error {
	change := after.plus(-1, before)
	if change == (Used{}) {
		return nil
	}
	for _, key := range []string{project, quotaSite} {
		u, _, err := get[Used](tx, bucketUsed, []byte(key))
		if err != nil {
			return err
		}
		if u = u.plus(1, change); u == (Used{}) {
			err = tx.delete(bucketUsed, []byte(key))
		} else {
			err = tx.put(bucketUsed, []byte(key), u)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkQuota refuses a change of a container by which more of a quota would be used than there is. It must be asked
// before anything is written. Whatever leaves the use as it is, or makes it less, is allowed also beyond a quota.
func (tx *Tx) checkQuota(project string, before, after Used) error {
	more := after.plus(-1, before)
	if more.Running <= 0 && more.MilliCPUs <= 0 && more.MemoryBytes <= 0 {
		return nil
	}
	for _, of := range []struct {
		key   string
		whose msg.Text
	}{{project, "this project"}, {quotaSite, "this site"}} {
		q, used, err := tx.QuotaOf(of.key)
		if err != nil {
			return err
		}
		if err := q.check(tx, used, more, after, of.whose); err != nil {
			return err
		}
	}
	return nil
}

// check refuses more where used is up. whole is what the container has then.
func (q Quota) check(tx *Tx, used, more, whole Used, whose msg.Text) error {
	remedy := tx.worded("Stop an unused app, or ask an administrator to raise the quota.")
	cpuRemedy, memoryRemedy := remedy, remedy
	if tx.FeatureLevel() >= Level7 {
		cpuRemedy = "Lower the app's CPU limit (in the form, with --cpu-limit, or as cpu_limit in kiosc.yaml), " +
			"stop an unused app, or ask an administrator to raise the quota."
		memoryRemedy = "Lower the app's memory limit (in the form, with --memory-limit, or as memory_limit in " +
			"kiosc.yaml), stop an unused app, or ask an administrator to raise the quota."
	}
	switch {
	case q.Running != nil && more.Running > 0 && used.Running+more.Running > *q.Running:
		return fault.New(fault.Conflict, tx.worded(msg.New("The instance quota of %s is reached: %s of %s instances "+
			"are running or starting. %s",
			whose, amount(used.Running), amount(*q.Running), remedy)))
	case q.MilliCPUs != nil && whole.MilliCPUs == 0:
		return fault.New(fault.Conflict, tx.worded(msg.New(
			"A CPU quota applies to %s. Set a CPU limit or reservation for the app, then start it.", whose)))
	case q.MilliCPUs != nil && more.MilliCPUs > 0 && used.MilliCPUs+more.MilliCPUs > *q.MilliCPUs:
		return fault.New(fault.Conflict, msg.New("The CPU quota of %s does not allow %s more CPUs: %s of %s are in "+
			"use. %s",
			whose, spec.FormatCPUs(more.MilliCPUs), spec.FormatCPUs(used.MilliCPUs), spec.FormatCPUs(*q.MilliCPUs),
			cpuRemedy))
	case q.MemoryBytes != nil && whole.MemoryBytes == 0:
		return fault.New(fault.Conflict, tx.worded(msg.New("A memory quota applies to %s. Set a memory limit or "+
			"reservation for the app, then start it.", whose)))
	case q.MemoryBytes != nil && more.MemoryBytes > 0 && used.MemoryBytes+more.MemoryBytes > *q.MemoryBytes:
		return fault.New(fault.Conflict, msg.New("The memory quota of %s does not allow another %s: %s of %s are in "+
			"use. %s",
			whose, roughSize(more.MemoryBytes), roughSize(used.MemoryBytes), roughSize(*q.MemoryBytes),
			memoryRemedy))
	}
	return nil
}

func amount(n int64) string { return strconv.FormatInt(n, 10) }

// roughSize is a number of bytes in its largest unit.
func roughSize(n int64) string {
	for _, unit := range []struct {
		bytes float64
		name  string
	}{{1 << 30, " GiB"}, {1 << 20, " MiB"}, {1 << 10, " KiB"}} {
		if float64(n) >= unit.bytes {
			return strconv.FormatFloat(math.Round(float64(n)/unit.bytes*10)/10, 'f', -1, 64) + unit.name
		}
	}
	return amount(n) + " bytes"
}

// checkFileQuota refuses so many bytes more of small files in a project where the project's or the site's quota has no
// room for them.
func (tx *Tx) checkFileQuota(project string, more int64) error {
	for _, of := range []struct {
		key, usage string
		whose      msg.Text
	}{{project, project, "this project"},
		{quotaSite, siteUsage, "this site"}} {
		q, _, err := tx.QuotaOf(of.key)
		if err != nil {
			return err
		}
		used, err := tx.FileUsageOf(of.usage)
		if err != nil {
			return err
		}
		if q.FileBytes != nil && used.Bytes+more > *q.FileBytes {
			return fileError(msg.New("The file exceeds the quota for small files: %s can store at most %s. Delete "+
				"unused files, or ask an administrator to raise the quota.", of.whose,
				roughSize(*q.FileBytes)))
		}
	}
	return nil
}
