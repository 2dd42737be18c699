package sizes

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/backoff"
	"kiosc/cluster/wire"
)

const (
	measureTimeout = 30 * time.Minute
	// restFactor is the pause after a measurement, as a multiple of its duration. On a disk that is low, it is 1.
	restFactor = 9
	retryAfter = 10 * time.Second
)

// target is a volume, or the writable layer and the anonymous volumes of a Docker container.
type target struct {
	volume wire.VolumeRef
	layer  *engine.DiskUser

	// users are the running Docker containers that write to it.
	users []wire.DiskUser
	// stale means that it may have changed since its last measurement began, even if it has no users.
	stale, busy bool
	cost        time.Duration
	triedAt     time.Time

	// size is split by disk, as engine.Spaces. Growth counts from base, which is unknown until based is set.
	size, base [2]int64
	based      bool
	// blamed are the users with which it has filled the disk; nil if it has not.
	blamed []wire.DiskUser

	sample     wire.SizeSample
	measuredAt time.Time
	version    uint64 // of the sample; 0 for none
}

// Meter measures the volumes and writable layers of one Docker host.
type Meter struct {
	engine  *engine.Engine
	logger  *slog.Logger
	wanted  chan struct{}
	want    func()
	poked   chan struct{}
	reserve reserve

	mu      sync.Mutex
	volumes map[wire.VolumeRef]*target
	layers  map[string]*target // by Docker ID
	low     bool
	version uint64
	// next is closed at the end of the next round that begins.
	next chan struct{}
}

// New returns a Meter that is idle until the first call of Reports, so an older leader causes no work.
func New(e *engine.Engine, logger *slog.Logger) *Meter {
	m := &Meter{
		engine:  e,
		logger:  logger,
		wanted:  make(chan struct{}),
		poked:   make(chan struct{}, 1),
		next:    make(chan struct{}),
		volumes: make(map[wire.VolumeRef]*target),
		layers:  make(map[string]*target),
	}
	m.want = sync.OnceFunc(func() { close(m.wanted) })
	e.OnHelperWrite(m.Touch)
	return m
}

// Run measures until ctx ends.
func (m *Meter) Run(ctx context.Context) {
	select {
	case <-m.wanted:
	case <-ctx.Done():
	}
	for ctx.Err() == nil {
		if !m.hasWork(ctx) {
			select {
			case <-m.poked:
			case <-time.After(activeEvery):
			case <-ctx.Done():
			}
			continue
		}
		worked := false // a restart of Docker ends a working helper container, too
		err := withProbe(ctx, m.engine, func(ctx context.Context, p probe) {
			if worked = p.reserve(ctx, 0) == nil; worked {
				m.measureWith(ctx, p)
			}
		})
		if err != nil && !worked && ctx.Err() == nil && !errors.Is(err, engine.ErrUnavailable) {
			m.logger.Warn("measuring volumes and writable layers", "error", err)
			m.engine.Warn("sizes",
				"Disk limits are not enforced, because the agent cannot measure volumes. See its log.")
		}
		_ = backoff.Sleep(ctx, retryAfter)
	}
}

// hasWork spares an empty host the helper container and the reserve.
func (m *Meter) hasWork(ctx context.Context) bool {
	users, _ := m.engine.DiskUsers(ctx)
	if len(users) > 0 {
		return true
	}
	list, err := m.engine.Volumes(ctx)
	return err == nil && len(list.Volumes) > 0
}

func (m *Meter) measureWith(ctx context.Context, p probe) {
	m.engine.Warn("sizes", "")
	m.reserve.use(p)
	defer m.reserve.use(nil)
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { m.measureIdle(ctx, p) })
	(&rounds{Meter: m, probe: p, running: &running}).run(ctx)
}

// Touch announces that Docker containers or the content of volumes have changed.
func (m *Meter) Touch(volumes ...wire.VolumeRef) {
	m.mu.Lock()
	for _, ref := range volumes {
		if t := m.volumes[ref]; t != nil {
			t.stale = true
		} else if len(m.volumes) < wire.MaxVolumes {
			m.volumes[ref] = &target{volume: ref, stale: true}
		}
	}
	m.mu.Unlock()
	select {
	case m.poked <- struct{}{}:
	default:
	}
}

// AwaitRound waits briefly until what has changed so far is measured.
func (m *Meter) AwaitRound(ctx context.Context) {
	m.mu.Lock()
	next := m.next
	m.mu.Unlock()
	m.Touch()
	select {
	case <-next:
	case <-time.After(2 * roundWait):
	case <-ctx.Done():
	}
}

// MakeRoom releases a part of the reserve if the disk is full.
func (m *Meter) MakeRoom(ctx context.Context) {
	if spaces, err := m.engine.Spaces(); err == nil {
		if err := m.reserve.release(ctx, spaces[0]); err != nil {
			m.logger.Warn("releasing reserved disk space", "error", err)
		}
	}
}

// Reports returns the measurements after a version, which is 0 for all, and the current version.
func (m *Meter) Reports(after uint64) (reports []*wire.SizeReport, version uint64) {
	m.want()
	m.mu.Lock()
	defer m.mu.Unlock()
	if after == m.version {
		return nil, after
	}
	// m.low is updated only at the end of a round, but a volume that is reported as emptied must be writable at its
	// next start.
	low := m.low && m.isLow()
	var report *wire.SizeReport
	users := 0
	for _, t := range m.targets() {
		if t.version <= after {
			continue
		}
		sample := t.sample
		sample.Age, sample.Filling = time.Since(t.measuredAt), t.blamed != nil
		sample.Users = sample.Users[:min(len(sample.Users), wire.MaxSizeUsers)]
		if users += len(sample.Users); report == nil || len(report.Samples) == wire.MaxSizeSamples ||
			users > wire.MaxSizeUsers {
			report, users = &wire.SizeReport{LowDisk: low}, len(sample.Users)
			reports = append(reports, report)
		}
		report.Samples = append(report.Samples, sample)
	}
	return reports, m.version
}

// targets and publish need m.mu.
func (m *Meter) targets() []*target {
	all := make([]*target, 0, len(m.layers)+len(m.volumes))
	for _, t := range m.layers {
		all = append(all, t)
	}
	for _, t := range m.volumes {
		all = append(all, t)
	}
	return all
}

func (m *Meter) publish(t *target) {
	if !t.measuredAt.IsZero() {
		m.version++
		t.version = m.version
	}
}

// measure updates a target that the caller has marked as busy.
func (m *Meter) measure(ctx context.Context, p probe, t *target) {
	m.mu.Lock()
	sample := wire.SizeSample{Volume: t.volume, Users: t.users}
	t.stale = false
	m.mu.Unlock()
	if t.layer != nil {
		sample.Users = []wire.DiskUser{t.layer.DiskUser}
	}
	began := time.Now()
	size, err := m.sizeOf(ctx, p, t)
	vanished := errors.Is(err, fs.ErrNotExist) || errors.Is(err, engine.ErrNotFound)
	if err != nil && !vanished && ctx.Err() == nil {
		m.logger.Warn("measuring disk usage", "volume", t.volume.Name, "users", sample.Users, "error", err)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	t.busy, t.triedAt, t.cost = false, time.Now(), time.Since(began)
	if err != nil {
		t.stale = t.stale || ctx.Err() != nil
		return
	}
	if t.size = size; !t.based {
		t.base, t.based = size, true
	}
	stillWrites := func(user wire.DiskUser) bool { return slices.Contains(sample.Users, user) }
	if t.blamed != nil && len(sample.Users) > 0 && !slices.ContainsFunc(t.blamed, stillWrites) || !m.low {
		t.blamed = nil // the next start must be able to delete files
	}
	sample.Bytes = size[0] + size[1]
	t.sample, t.measuredAt = sample, began
	m.publish(t)
}

func (m *Meter) sizeOf(ctx context.Context, p probe, t *target) (size [2]int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	if t.layer == nil {
		size[0], err = p.size(ctx, m.engine.VolumeDir(t.volume))
		return size, err
	}
	for _, dir := range t.layer.Anonymous {
		bytes, err := p.size(ctx, dir)
		if err != nil {
			return size, err
		}
		size[0] += bytes
	}
	size[0] = max(0, size[0]-max(0, t.layer.Copied))
	dir, err := m.engine.LayerDir(ctx, t.layer.DockerID)
	switch {
	case err != nil:
	case dir != "":
		size[1], err = p.size(ctx, dir)
	default:
		size[1], err = m.engine.LayerSize(ctx, t.layer.DockerID)
	}
	return size, err
}
