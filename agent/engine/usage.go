package engine

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"kiosc/cluster/wire"
)

const (
	// statsTimeout bounds the call for one Docker container. Docker 20.10 answers with its next look at all of them,
	// which is up to a second away, or several where it has a hundred to look at.
	statsTimeout = 10 * time.Second
	// statsAtOnce calls are under way at a time. They mostly wait: with so many, a hundred take five seconds of Docker
	// 20.10's time, and two thirds of a second of a CPU.
	statsAtOnce = 32
)

// Usage reads what the running and paused Docker containers of this cluster and node have used. One that Docker gives
// no figures for, such as one that has just ended, is left out. The Age of each counts up to the return.
func (e *Engine) Usage(ctx context.Context) ([]wire.UsageSample, error) {
	list, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	args := e.mine()
	args.Add("status", "running")
	args.Add("status", "paused")
	found, err := e.docker.ContainerList(list, container.ListOptions{Filters: args})
	if err != nil {
		return nil, explain(err, "listing Docker containers")
	}
	var (
		mu   sync.Mutex
		all  []wire.UsageSample
		read []time.Time // when each was
		busy sync.WaitGroup
		room = make(chan struct{}, statsAtOnce)
	)
	for _, c := range found {
		room <- struct{}{}
		busy.Go(func() {
			defer func() { <-room }()
			f, err := e.Sample(ctx, c.ID)
			if err != nil {
				e.logger.Debug("no resource usage is available for a Docker container", "id", c.ID, "error", err)
				return
			}
			f.Container = c.Labels[labelContainer]
			mu.Lock()
			defer mu.Unlock()
			all, read = append(all, f), append(read, time.Now())
		})
	}
	busy.Wait()
	for i, at := range read {
		all[i].Age = time.Since(at)
	}
	return all, ctx.Err()
}

// Sample reads what one Docker container has used.
func (e *Engine) Sample(ctx context.Context, dockerID string) (f wire.UsageSample, err error) {
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	answer, err := e.docker.ContainerStatsOneShot(ctx, dockerID)
	if errdefs.IsNotFound(err) {
		return f, ErrNotFound
	}
	if err != nil {
		return f, explain(err, "requesting a Docker container's resource usage")
	}
	defer answer.Body.Close()
	var s container.StatsResponse
	if err := json.NewDecoder(answer.Body).Decode(&s); err != nil {
		return f, fmt.Errorf("reading a Docker container's resource usage: %w", err)
	}
	if s.Read.IsZero() {
		return f, ErrNotRunning
	}
	f = wire.UsageSample{
		DockerID:    dockerID,
		CPU:         s.CPUStats.CPUUsage.TotalUsage,
		Memory:      s.MemoryStats.Usage,
		MemoryLimit: s.MemoryStats.Limit,
	}
	// Files that the kernel keeps in memory because there is room are no need of the container's. Their name differs
	// between the versions of cgroups.
	for _, name := range []string{"total_inactive_file", "inactive_file"} {
		if files, ok := s.MemoryStats.Stats[name]; ok && files < f.Memory {
			f.Memory -= files
			break
		}
	}
	for _, n := range s.Networks {
		f.Received += n.RxBytes
		f.Sent += n.TxBytes
	}
	return f, nil
}
