package volumes

import (
	"context"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// stopTimeout limits the wait for the instances of a user whose volumes are erased.
const stopTimeout = 2 * time.Minute

// Removal is the outcome of a deletion. It is zero if the volume cannot be recovered.
type Removal struct {
	// Snapshot is the recovery point so far.
	Snapshot *Snapshot
	// RecoverableUntil is zero while Kept is set.
	RecoverableUntil time.Time
	// Kept means that the final snapshot is not complete, so the host still has the files. Problem says why it failed.
	Kept    bool
	Problem msg.Text
}

// Delete deletes a volume that no instance uses, and waits a few seconds for its final snapshot.
func (s *Service) Delete(ctx context.Context, a auth.Actor, ref state.VolumeRef) (Removal, error) {
	v, err := s.find(a, ref, (*access).delete)
	if err != nil {
		return Removal{}, err
	}
	c := &state.VolumeDeleted{Volume: v.VolumeRef, At: timeline.Now()}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, c, event(a, &v, "volume_delete", "delete the volume {volume}"))
	if err != nil || v.RecoveryPoint == nil && !v.FinalSnapshot || s.cfg.Snapshots.KeepDeleted() <= 0 {
		return Removal{}, err
	}
	s.cfg.Snapshots.AwaitFinal(ctx, v.VolumeRef)
	var out Removal
	err = s.read(a, func(r *reader) error {
		gone, err := r.detail(v.VolumeRef)
		switch {
		case gone.Status == client.VolumeDeleted:
			out = Removal{gone.RecoveryPoint, gone.RecoverableUntil, gone.FinalPending(), gone.KeptProblem}
		case len(gone.Kept) > 0: // the name is in use again
			out = Removal{Kept: true, Problem: gone.KeptProblem}
		}
		return err
	})
	return out, err
}

// Discard deletes a volume's conflicting copy on a host, which is given by name or ID. If the host keeps a deleted
// volume's files instead, it deletes those without their final snapshot.
func (s *Service) Discard(ctx context.Context, a auth.Actor, ref state.VolumeRef, host string) error {
	v, err := s.find(a, ref, (*access).delete)
	if err != nil {
		return err
	}
	conflict, err := conflictOf(&v, host)
	if err != nil {
		return err
	}
	if slices.Contains(v.Kept, conflict) {
		return s.discardKept(ctx, a, &v, conflict)
	}
	e := event(a, &v, "volume_discard", msg.New("discard the conflicting copy of the volume {volume} on %s",
		conflict.Host))
	c := &state.VolumeConflictDiscarded{Volume: v.VolumeRef, Node: conflict.HostID}
	if v.Review != "" { // which implies the feature level
		c.At = timeline.Now()
	}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, c, e)
	return err
}

func (s *Service) discardKept(ctx context.Context, a auth.Actor, v *Volume, on client.VolumeConflict) error {
	var c *state.VolumeDeletionReleased
	err := s.read(a, func(r *reader) error {
		for _, d := range r.held[v.VolumeRef] {
			if d.Node == on.HostID {
				c = &state.VolumeDeletionReleased{Node: d.Node, ID: d.ID, Repository: d.Repository}
			}
		}
		return nil
	})
	if err != nil || c == nil { // the snapshot has just succeeded
		return err
	}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, c, event(a, v, "volume_discard",
		msg.New("discard the files of the deleted volume {volume} on %s without a final snapshot", on.Host)))
	return err
}

// Erase permanently deletes the personal volumes of a deactivated user in all projects, with their conflicts and
// snapshots. user is a name or an ID, also that of a revoked link's visitor. Without confirmed, it only lists them.
// After a failure, it can be repeated.
func (s *Service) Erase(ctx context.Context, a auth.Actor, user string, confirmed bool) (list []Volume, err error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	var hidden []state.VolumeRef
	err = s.read(a, func(r *reader) (err error) {
		list, hidden, err = r.erasable(user)
		return err
	})
	if err != nil || !confirmed {
		return list, err
	}
	if err := s.checkLevel(); err != nil {
		return nil, err
	}
	erased := make(map[state.VolumeRef]bool)
	for i := range list {
		v := &list[i]
		if erased[v.VolumeRef] {
			continue
		}
		erased[v.VolumeRef] = true
		if err := s.endInstances(ctx, a, v.VolumeRef); err != nil {
			return nil, err
		}
		e := event(a, v, "volume_erase", "erase the volume {volume} with its snapshots")
		c := &state.VolumeDeleted{Volume: v.VolumeRef, Erase: true, At: timeline.Now()}
		if _, err := timeline.Act[any](ctx, s.cfg.Timeline, c, e); err != nil {
			return nil, err
		}
		if !slices.Contains(hidden, v.VolumeRef) {
			hidden = append(hidden, v.VolumeRef)
		}
	}
	for _, ref := range hidden {
		if err := s.cfg.Snapshots.Erase(ctx, ref); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// erasable returns a departed user's volumes, and the names of all that have a repository. Those include expired
// volumes, whose data the store keeps for backups.
func (r *reader) erasable(user string) (list []Volume, stored []state.VolumeRef, err error) {
	u, known, err := r.tx.User(user)
	if err == nil && !known {
		u, known, err = r.tx.UserByName(user)
	}
	if err != nil {
		return nil, nil, err
	}
	if !known {
		u.ID = strings.TrimSpace(user)
	}
	if u.ID != "" {
		if list, err = r.list(Filter{owner: u.ID, Deleted: true}); err != nil {
			return nil, nil, err
		}
	}
	repositories, err := r.tx.SnapshotRepositories()
	for _, one := range repositories {
		if one.Owner != "" && one.Owner == u.ID && !slices.Contains(stored, one.Volume) {
			stored = append(stored, one.Volume)
		}
	}
	switch {
	case err != nil:
		return nil, nil, err
	case !known && len(list)+len(stored) == 0:
		return nil, nil, fault.New(fault.NotFound, "There is no such user.")
	case u.Active || slices.ContainsFunc(list, func(v Volume) bool { return v.Owner.Active }):
		return nil, nil, fault.New(fault.Conflict, "The user is still active. Deactivate the account, or revoke the "+
			"share link, before you erase its volumes.")
	}
	return list, stored, nil
}

// endInstances deletes the instances that mount a personal volume, and waits until they are gone.
func (s *Service) endInstances(ctx context.Context, a auth.Actor, ref state.VolumeRef) error {
	changed, stop := s.store.Watch(state.TopicContainers, state.TopicPending)
	defer stop()
	timeout := time.After(stopTimeout)
	requested := make(map[string]bool)
	for {
		var busy []state.Instance
		err := s.store.View(func(tx *state.Tx) (err error) {
			busy, err = tx.InstancesMounting(ref)
			return err
		})
		busy = slices.DeleteFunc(busy, func(in state.Instance) bool {
			return !in.Status.Active() && !in.Status.Pending()
		})
		if err != nil || len(busy) == 0 {
			return err
		}
		for _, in := range busy {
			if requested[in.ID] || !in.Status.Active() {
				continue
			}
			requested[in.ID] = true
			c := &state.ActionRequested{Container: in.ID, Action: state.Delete, User: a.User.Name, Via: a.Via(),
				Time: timeline.Now()}
			if in.Visitor == "" { // a container of an earlier release that names the volume directly
				c.Action = state.Stop
			}
			if _, err := timeline.Propose[any](ctx, s.cfg.Timeline, c); err != nil {
				return err
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout:
			return fault.New(fault.Unavailable, msg.New("The user's instance of %s has not stopped yet. Try again in "+
				"a few minutes.", busy[0].Spec.Title))
		}
	}
}
