package agent

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/wire"
)

const (
	// A leader may ask for figures no more often than minUsageInterval, because Docker works for each time.
	minUsageInterval = time.Second
	maxUsageInterval = 10 * time.Minute
)

// usageSampler reads what containers use. Nothing is read while no leader asks.
type usageSampler struct {
	engine  *engine.Engine
	traffic *traffic

	mu   sync.Mutex // one reading at a time
	at   time.Time
	last []wire.UsageSample

	// peaks has the most memory that was read of each Docker container which was there at the last reading.
	peaks atomic.Pointer[map[string]uint64]
}

// peak is the most memory that was read of a Docker container; 0 where none was.
func (f *usageSampler) peak(dockerID string) uint64 {
	if peaks := f.peaks.Load(); peaks != nil {
		return (*peaks)[dockerID]
	}
	return 0
}

func (f *usageSampler) notePeaks(all []wire.UsageSample) {
	peaks := make(map[string]uint64, len(all))
	for _, one := range all {
		peaks[one.DockerID] = max(one.Memory, f.peak(one.DockerID))
	}
	f.peaks.Store(&peaks)
}

// read reads, unless somebody else has just done so: then it returns the same.
func (f *usageSampler) read(ctx context.Context) (*wire.UsageReport, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.at.IsZero() || time.Since(f.at) >= minUsageInterval {
		all, err := f.engine.Usage(ctx)
		if err != nil {
			return nil, err
		}
		f.at, f.last = time.Now(), all
		f.notePeaks(all)
	}
	f.traffic.poll()
	msg := &wire.UsageReport{Containers: make([]wire.UsageSample, len(f.last))}
	for i, one := range f.last {
		one.Age += time.Since(f.at)
		one.Idle = f.traffic.idle(one.DockerID)
		msg.Containers[i] = one
	}
	return msg, nil
}

// serveUsage sends figures until the leader, or the session, ends the stream. Where Docker doesn't answer it sends
// none, which keeps the stream.
func (a *Agent) serveUsage(ctx context.Context, stream *wire.Stream, head wire.UsageHeader) {
	tick := time.NewTicker(min(max(head.Every, minUsageInterval), maxUsageInterval))
	defer tick.Stop()
	gone := make(chan struct{})
	go func() { // ends with the stream
		defer close(gone)
		stream.Wait()
	}()
	defer func() {
		stream.Kill()
		<-gone
	}()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for {
		msg, err := a.sampler.read(ctx)
		if err != nil {
			a.logger.Debug("cannot read the resource usage of containers", "error", err)
			msg = &wire.UsageReport{}
		}
		stream.SetWriteDeadline(time.Now().Add(writeTimeout))
		if wire.Write(stream, msg) != nil {
			return
		}
		select {
		case <-tick.C:
		case <-gone:
			return
		case <-ctx.Done():
			return
		}
	}
}
