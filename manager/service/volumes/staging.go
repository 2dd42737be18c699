package volumes

import (
	"cmp"
	"context"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/client"
)

const (
	// maxStreams limits a manager's concurrent exports and imports, and maxUserStreams those of one user.
	maxStreams     = 42
	maxUserStreams = 4
	// cleanupTimeout limits the removal of a staging volume.
	cleanupTimeout = time.Minute
	// maxDiskReserve is the most that a staging volume leaves free, on disks of 20 times that size.
	maxDiskReserve = 1 << 30
)

// beginStream takes a slot for an export or import.
func (s *Service) beginStream(user string) (end func(), err error) {
	if end, err = s.streams.Try(user); err != nil {
		return nil, fault.New(fault.TooMany, "Too many exports and imports are in progress. Try again when one has "+
			"finished.")
	}
	return end, nil
}

// stagingHost returns the volume's host if it is up. Otherwise it chooses one, and prefers hosts with the volumes that
// are mounted with it, then those on which its containers can run, then the least busy.
func (s *Service) stagingHost(v *Volume) (best state.Node, err error) {
	if v.HasData() && v.Status != client.VolumeHostDown {
		return v.Host, nil
	}
	err = s.store.View(func(tx *state.Tx) error {
		neighbors, err := tx.Volumes().NeighborHosts(v.VolumeRef)
		if err != nil {
			return err
		}
		agents, err := tx.Agents()
		if err != nil {
			return err
		}
		var bestRank []int
		planned := &state.VolumeTransfer{Project: v.Project, Names: []string{v.Name}}
		for _, n := range agents {
			if n.NeverConnected() || tx.CheckTransferTarget(planned, n.ID) != nil {
				continue
			}
			usage, err := tx.Usage(n.ID)
			if err != nil {
				return err
			}
			rank := []int{penalty(n.Availability == state.Draining), penalty(!slices.Contains(neighbors, n.ID)),
				penalty(!canRun(tx, v.Containers, &n)), usage.Active}
			if best.ID == "" || slices.Compare(rank, bestRank) < 0 {
				best, bestRank = n, rank
			}
		}
		return nil
	})
	if err == nil && best.ID == "" {
		err = fault.New(fault.Unavailable, "No Docker host is available for this volume. Try again later.")
	}
	return best, err
}

func penalty(applies bool) int {
	if applies {
		return 1
	}
	return 0
}

// canRun reports whether a node meets the constraints of the containers and has their data mounts.
func canRun(tx *state.Tx, containers []state.Container, n *state.Node) bool {
	for _, c := range containers {
		for _, text := range c.Spec.Constraints {
			if constraint, err := spec.ParseConstraint(text); err != nil || !n.Meets(constraint) {
				return false
			}
		}
		data, err := tx.DataOf(c.Project, &c.Spec)
		if err != nil || slices.ContainsFunc(data, func(m state.DataMount) bool { return !m.On(n) }) {
			return false
		}
	}
	return true
}

// freeSpace returns the bytes that a staging volume may use on a host, or 0 if that is unknown.
func (s *Service) freeSpace(host *state.Node) (int64, error) {
	if s.cfg.Cluster == nil {
		return 0, nil
	}
	status, err := s.cfg.Cluster.Inspect(host.ID)
	if err != nil || status.DiskSize == 0 {
		return 0, err
	}
	free := int64(status.DiskFree) - int64(min(status.DiskSize/20, maxDiskReserve))
	if free < 1<<20 {
		return 0, errNoSpace(host)
	}
	return free, nil
}

func errNoSpace(host *state.Node) error {
	return fault.New(fault.NoRoom, msg.New("The Docker host %s does not have enough disk space. Contact an "+
		"administrator.", host.Name))
}

// smallestLimit ignores limits of 0.
func smallestLimit(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// removeStaging also runs after the request has been canceled.
func (s *Service) removeStaging(ctx context.Context, node string, staging transfer.Volume) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	if err := s.cfg.Runner.Run(ctx, node, transfer.Call{Job: transfer.RemoveStaging{Volume: staging}}); err != nil {
		s.cfg.Logger.Warn("removing a staging volume failed", "node", node, "staging", staging.Staging, "error", err)
	}
}
