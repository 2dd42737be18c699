package engine

import (
	"context"
	"strings"

	"github.com/docker/docker/api/types/system"

	"kiosc/cluster/msg"
)

// Refresh updates what depends on Docker's configuration. Call it whenever Docker may have restarted.
func (e *Engine) Refresh(ctx context.Context) error {
	e.dataStale.Store(true) // until Disks is called, Spaces keeps monitoring the previous paths
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	info, err := e.docker.Info(ctx)
	if err != nil {
		return explain(err, "reading Docker's configuration")
	}
	e.memory.Store(info.MemTotal)
	e.Warn("limits", limitsWarning(&info))
	return nil
}

// Memory returns the total memory of Docker's machine in bytes, or 0 before the first Refresh.
func (e *Engine) Memory() int64 { return e.memory.Load() }

// limitsWarning names the cgroup controllers that Docker lacks. Without memory or pids it discards those limits, and
// without cpu it rejects containers that have a CPU limit.
func limitsWarning(info *system.Info) msg.Text {
	var missing []string
	if !info.CPUCfsQuota {
		missing = append(missing, "cpu")
	}
	if !info.MemoryLimit {
		missing = append(missing, "memory")
	}
	if !info.PidsLimit {
		missing = append(missing, "pids")
	}
	if len(missing) == 0 {
		return ""
	}
	return msg.New("Docker cannot enforce all resource limits, because these cgroup controllers are unavailable: %s. "+
		"Enable them, or delegate them to rootless Docker, and restart Docker.", strings.Join(missing, ", "))
}
