package bundles

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

const (
	// The parts take up to a tenth of the disk, and at most maxSize. Those that a start is about to use can exceed that.
	maxSize     = 20 << 30
	recentlyFor = 5 * time.Minute
	// maxSpare is more than the default free space at which a manager or a Docker host counts as full.
	maxSpare = 2 << 30

	// One package cache has up to maxPackageCache. Together, they take up to a fifth of the disk, or else maxSize.
	maxPackageCache = 8 << 30

	unusedPartLife   = 7 * 24 * time.Hour
	unusedVolumeLife = 24 * time.Hour
)

// entry is a file of the cache.
type entry struct {
	transfer.CachedBundle
	file, suffix string
	size         int64
	used         time.Time
}

// entries returns the least recently used first.
func (c *Cache) entries() (list []entry) {
	projects, _ := os.ReadDir(c.dir) // whatever cannot be read is not cached
	for _, project := range projects {
		files, _ := os.ReadDir(filepath.Join(c.dir, project.Name()))
		for _, f := range files {
			if info, err := f.Info(); err == nil {
				digest, _, _ := strings.Cut(f.Name(), ".")
				list = append(list, entry{
					CachedBundle: transfer.CachedBundle{Project: project.Name(), Digest: "sha256:" + digest,
						Packages: filepath.Ext(f.Name()) == packagesSuffix},
					file:   filepath.Join(c.dir, project.Name(), f.Name()),
					suffix: filepath.Ext(f.Name()),
					size:   info.Size(),
					used:   info.ModTime(),
				})
			}
		}
	}
	slices.SortFunc(list, func(a, b entry) int { return a.used.Compare(b.used) })
	return list
}

// spare is how much of a disk stays free.
func spare(total int64) int64 { return min(total/8, maxSpare) }

// noSpace wraps ENOSPC, so that another host is tried.
func noSpace(needed, available int64) error {
	return fmt.Errorf("%w: %w", syscall.ENOSPC, msg.Error(msg.New("the app's files need %s, but only %s can be used "+
		"on the Docker host", msg.Bytes(needed), msg.Bytes(max(0, available)))))
}

// reserve evicts parts to make space for a new one.
func (c *Cache) reserve(size int64) (release func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var disk syscall.Statfs_t
	if err := errors.Join(os.MkdirAll(c.dir, 0o700), syscall.Statfs(c.dir, &disk)); err != nil {
		return nil, fmt.Errorf("measuring the free disk space: %w", err)
	}
	total := int64(disk.Blocks) * disk.Bsize
	available := int64(disk.Bavail)*disk.Bsize - spare(total) - c.reserved
	if available += c.evict(min(total/10, maxSize)-c.reserved-size, size-available); available < size && size > 0 {
		return nil, noSpace(size, available)
	}
	c.reserved += size
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.reserved -= size
	}, nil
}

// evict removes parts until the rest is within a limit and enough is freed, as far as it can.
func (c *Cache) evict(limit, needed int64) (freed int64) {
	all := slices.DeleteFunc(c.entries(), func(e entry) bool { return e.suffix != partSuffix })
	var size int64
	for _, e := range all {
		size += e.size
	}
	for _, e := range all {
		if freed >= max(needed, size-limit) || time.Since(e.used).Abs() < recentlyFor {
			break
		}
		if os.Remove(e.file) == nil {
			freed += e.size
		}
	}
	return freed
}

// Sweep removes what has expired or exceeds the limits. It returns the IDs of the staging volumes to keep.
func (c *Cache) Sweep(ctx context.Context) (keep []string) {
	for _, e := range c.entries() {
		switch age := time.Since(e.used); {
		case e.suffix == volumeSuffix && age < unusedVolumeLife:
		case (e.suffix == partSuffix || e.Packages) && age < unusedPartLife:
		default:
			c.remove(ctx, e)
		}
		if v := e.volume(); v.Staging != "" {
			keep = append(keep, v.Staging)
		}
	}
	c.evictPackages(ctx)
	if release, err := c.reserve(0); err == nil {
		release()
	}
	return keep
}

// evictPackages removes the package caches that are too large, and the least recently used ones beyond the host's
// limit. It removes all if Docker's disk is almost full.
func (c *Cache) evictPackages(ctx context.Context) {
	caches := slices.DeleteFunc(c.entries(), func(e entry) bool { return !e.Packages })
	if len(caches) == 0 {
		return
	}
	room := int64(maxSize)
	if spaces, err := c.engine.Spaces(); err == nil {
		if room = spaces[0].Total / 5; spaces[0].Free < spare(spaces[0].Total) {
			room = 0
		}
	}
	for _, e := range slices.Backward(caches) {
		if size, ok := sizeIn(e.file); ok && size <= min(room, maxPackageCache) {
			room -= size
		} else {
			c.remove(ctx, e)
		}
	}
}

// volume returns the volume that an entry stands for, or the zero value.
func (e *entry) volume() transfer.Volume {
	if e.Packages {
		return packagesVolume(e.Project, e.Digest)
	}
	return volumeIn(e.file)
}

// remove deletes an entry, unless it is being loaded or a Docker container mounts it.
func (c *Cache) remove(ctx context.Context, e entry) {
	release, _ := c.tryLock(strings.TrimSuffix(e.file, partialSuffix))
	if release == nil {
		return
	}
	defer release()
	if v := e.volume(); v.Staging != "" {
		if err := c.engine.RemoveStaging(ctx, v); errors.Is(err, engine.ErrInUse) {
			touch(e.file)
			return
		} else if err != nil {
			c.logger.Warn("cannot remove unused dependencies; the next cleanup will retry", "error", err)
			return
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	os.Remove(e.file)
	os.Remove(filepath.Dir(e.file)) // only if it is empty
}

func (c *Cache) prune(ctx context.Context, _ *transfer.Task,
	job transfer.PruneBundles) (remaining []transfer.CachedBundle, err error) {
	unwanted := make(map[transfer.CachedBundle]bool)
	for _, b := range job.Remove {
		unwanted[b] = true
	}
	for _, e := range c.entries() {
		if unwanted[e.CachedBundle] {
			c.remove(ctx, e)
		} else if len(remaining) < transfer.MaxCachedBundles {
			remaining = append(remaining, e.CachedBundle)
		}
	}
	return remaining, nil
}
