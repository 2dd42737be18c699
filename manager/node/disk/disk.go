// Package disk monitors the free disk space for a manager's data and compares it with a threshold. It neither writes
// nor deletes files.
package disk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

const (
	// every is how often the room is measured.
	every = time.Second
	// fullShare of the mark is what a disk that counts as full still has, so that the last small writes succeed.
	fullShare = 10
	// The node can't go on without a spare, of a share of the disk and at most maxSpare.
	spareShare = 200
	maxSpare   = 16 << 20
	// calm is by how much more than a mark must be free for a better level, as a share of the mark: the level doesn't
	// change with every file that comes and goes.
	calm = 10
)

// Level is how much room there is, as wire.DiskSpace has it.
type Level = uint8

// The levels, from good to bad.
const (
	Enough Level = iota
	Low
	Full
)

// Measure asks the file system of a path. Free is what a process without privileges can use.
func Measure(path string) (free, total uint64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(path, &s); err != nil {
		return 0, 0, fmt.Errorf("measuring the free disk space at %s: %w", path, err)
	}
	return s.Bavail * uint64(s.Bsize), s.Blocks * uint64(s.Bsize), nil
}

// Judge tells how much room there is after a measurement, given the level before.
func (m Threshold) Judge(before Level, free, total uint64) wire.DiskSpace {
	low := m.Of(total)
	limits := map[Level]uint64{Low: low, Full: low / fullShare}
	level := Enough
	for _, l := range []Level{Low, Full} {
		limit := limits[l]
		if before >= l {
			limit += limit / calm
		}
		if free < limit {
			level = l
		}
	}
	return wire.DiskSpace{Free: free, Total: total, Level: level}
}

// Monitor knows the room at a directory. It is safe for use by many goroutines.
type Monitor struct {
	dir    string
	mark   Threshold
	needed func() (int64, error)
	logger *slog.Logger
	space  atomic.Pointer[wire.DiskSpace]
}

// New measures for the first time. The zero value of mark is DefaultMark. needed is how much will be written at once
// before long, such as a snapshot of the state: there should be room for that, too.
func New(dir string, mark Threshold, needed func() (int64, error), logger *slog.Logger) *Monitor {
	w := &Monitor{dir: dir, mark: mark.OrDefault(), needed: needed, logger: logger}
	w.space.Store(&wire.DiskSpace{})
	w.measure()
	return w
}

// Run goes on measuring until ctx ends, and logs when there is another level.
func (w *Monitor) Run(ctx context.Context) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			w.measure()
		case <-ctx.Done():
			return nil
		}
	}
}

func (w *Monitor) measure() {
	free, total, err := Measure(w.dir)
	needed, sizeErr := w.needed()
	if err = errors.Join(err, sizeErr); err != nil {
		w.logger.Error("cannot measure the free disk space for this manager's data", "error", err)
		return
	}
	before := w.Space().Level
	now := w.mark.Judge(before, free, total)
	if total > 0 && free < uint64(needed) {
		now.Level = max(now.Level, Low)
	}
	w.space.Store(&now)
	switch {
	case now.Level > before:
		w.logger.Error(w.Warnings()[0].String())
	case now.Level < before && now.Level == Enough:
		w.logger.Info("this manager has enough free disk space again", "free", human.Bytes(free))
	}
}

// Space is what there was at the last measurement.
func (w *Monitor) Space() wire.DiskSpace { return *w.space.Load() }

// Check measures anew, and fails with ENOSPC where the disk hasn't so many bytes besides the spare.
func (w *Monitor) Check(bytes int64) error {
	free, total, err := Measure(w.dir)
	if err == nil && total > 0 && free < min(total/spareShare, maxSpare)+uint64(bytes) {
		err = &os.PathError{Op: "write", Path: w.dir, Err: syscall.ENOSPC}
	}
	return err
}

// Warnings has a sentence where there is too little room.
func (w *Monitor) Warnings() []msg.Text {
	room := w.Space()
	free, total := msg.Bytes(room.Free), msg.Bytes(room.Total)
	switch room.Level {
	case Low:
		return []msg.Text{msg.New(
			"The disk with %s is nearly full: %s of %s are free. Free up disk space. Until then, all managers reject "+
				"uploads and drop app log lines.", w.dir, free, total)}
	case Full:
		return []msg.Text{msg.New(
			"The disk with %s is full: %s of %s are free. Free up disk space. Until then, changes fail on this "+
				"manager, and it falls behind the others.", w.dir, free, total)}
	}
	return nil
}

// Collectors are the metrics, for a registry of Prometheus.
func (w *Monitor) Collectors() []prometheus.Collector {
	gauge := func(name, help string, of func(wire.DiskSpace) uint64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			return float64(of(w.Space()))
		})
	}
	return []prometheus.Collector{
		gauge("kiosc_disk_free_bytes", "Free disk space for this manager's data.", func(r wire.DiskSpace) uint64 {
			return r.Free
		}),
		gauge("kiosc_disk_size_bytes", "Size of the disk with this manager's data.", func(r wire.DiskSpace) uint64 {
			return r.Total
		}),
		gauge("kiosc_disk_level", "Level of this manager's data disk: 0 if it has enough free space, 1 if it is "+
			"nearly full, 2 if it is full.",
			func(r wire.DiskSpace) uint64 { return uint64(r.Level) }),
	}
}
