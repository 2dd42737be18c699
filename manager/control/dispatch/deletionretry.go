package dispatch

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

var deletionRetries = backoff.Policy{First: 10 * time.Second, Max: 15 * time.Minute}

// failedDeletion is a volume deletion that its host has reported as failed. A new leader retries it immediately.
type failedDeletion struct {
	volume   state.VolumeRef
	cause    msg.Text
	failures int
	retryAt  time.Time
}

// retryDeletion schedules another attempt, and reports true, if c is the failure of a volume deletion. Storing that
// report would end the deletion, and the host's next inventory would bring the volume back.
func (s *orderStream) retryDeletion(c *state.ContainerReported) (retried bool, err error) {
	if !c.Done || c.State != state.Failed {
		return false, nil
	}
	var d state.VolumeDeletion
	if err = s.d.store.View(func(tx *state.Tx) (err error) {
		d, retried, err = tx.VolumeDeletion(s.node, c.Container)
		return err
	}); err != nil || !retried {
		return false, err
	}
	cause := msg.Stored(lastError(c.Lines), c.ReasonMsg)
	s.d.logger.Warn("a volume deletion failed; retrying", "node", s.node, "project", d.Volume.Project,
		"volume", d.Volume.Name, "error", cause.String())
	s.d.counts.end(state.Delete, "failed")
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failedDeletions == nil {
		s.failedDeletions = make(map[string]failedDeletion)
	}
	failures := s.failedDeletions[d.ID].failures + 1
	s.failedDeletions[d.ID] = failedDeletion{d.Volume, cause, failures, time.Now().Add(deletionRetries.Delay(failures))}
	delete(s.sent, d.ID)
	return true, nil
}

// deletionWarnings names the failed deletion with the most attempts, if there is any.
func (s *orderStream) deletionWarnings() []msg.Text {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.failedDeletions) == 0 {
		return nil
	}
	worst := slices.MaxFunc(slices.Collect(maps.Values(s.failedDeletions)), func(a, b failedDeletion) int {
		return cmp.Or(cmp.Compare(a.failures, b.failures), cmp.Compare(b.volume.Name, a.volume.Name))
	})
	return []msg.Text{msg.New("Deleted volumes that this host could not remove: %d. Kiosc keeps trying. The error "+
		"for %s was: %s", len(s.failedDeletions), worst.volume.Name, worst.cause)}
}

// hostsDeleting returns the hosts on which a start would wait for the deletion of an earlier volume.
func hostsDeleting(tx *state.Tx, hosts []string, c *state.Instance) []string {
	return slices.DeleteFunc(slices.Clone(hosts), func(node string) bool {
		return !slices.ContainsFunc(c.Spec.Volumes, func(v spec.VolumeMount) bool {
			return tx.DeletesVolume(node, state.VolumeRef{Project: c.Project, Name: v.Name})
		})
	})
}
