package dispatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// resourcesTimeout limits the wait for an older agent's list of volumes.
const resourcesTimeout = 10 * time.Second

// reconcileVolumes updates the volume records from a host's inventory. list is nil if the agent has sent none.
func (s *orderStream) reconcileVolumes(ctx context.Context, list *wire.VolumeList) error {
	if !s.d.hasLevel(state.Level5) || s.adoptsTooEarly() {
		s.volumesSkipped.Store(true)
		return nil
	}
	if list == nil {
		if list = s.volumesFromResources(ctx); list == nil {
			return nil
		}
	}
	var changes []*state.VolumesReported
	err := s.d.store.View(func(tx *state.Tx) (err error) {
		changes, err = tx.VolumeChanges(s.node, volumeRefs(list.Volumes), time.Now().UTC())
		return err
	})
	for _, c := range changes {
		if _, err := s.d.node.Propose(ctx, c); err != nil {
			return fmt.Errorf("storing the host's volumes: %w", err)
		}
	}
	return err
}

// adoptsTooEarly reports whether the host's first inventory after a restore must wait for the feature level.
func (s *orderStream) adoptsTooEarly() (early bool) {
	s.d.store.View(func(tx *state.Tx) error {
		early = tx.AwaitsVolumesOf(s.node) && tx.AwaitsLevel7()
		return nil
	})
	return early
}

// lacksVolumes reports whether an inventory omits volumes that are recorded on the host.
func (s *orderStream) lacksVolumes(list *wire.VolumeList) (lacks bool, err error) {
	if list == nil {
		return false, nil
	}
	err = s.d.store.View(func(tx *state.Tx) error {
		changes, err := tx.VolumeChanges(s.node, volumeRefs(list.Volumes), time.Time{})
		lacks = slices.ContainsFunc(changes, func(c *state.VolumesReported) bool { return len(c.Missing) > 0 })
		return err
	})
	return lacks, err
}

func volumeRefs(list []wire.VolumeRef) (refs []state.VolumeRef) {
	for _, r := range list {
		refs = append(refs, state.VolumeRef(r))
	}
	return refs
}

// volumesFromResources lists the volumes of an older agent the way the admin page does. That is too expensive for each
// inventory, so it is done only after a restore. The result is nil if there is no complete list.
func (s *orderStream) volumesFromResources(ctx context.Context) *wire.VolumeList {
	awaited := false
	s.d.store.View(func(tx *state.Tx) error {
		awaited = tx.AwaitsVolumesOf(s.node)
		return nil
	})
	if !awaited {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, resourcesTimeout)
	defer cancel()
	resources, err := s.d.cfg.Agents.Resources(ctx, s.node, false)
	if err != nil || resources.Error != "" || len(resources.Volumes) >= wire.MaxResources {
		s.d.logger.Warn("a Docker host does not list its volumes; upgrade its agent", "node", s.node, "error", err)
		return nil
	}
	list := &wire.VolumeList{}
	for _, v := range resources.Volumes {
		switch {
		case v.Ours && v.Cluster == "": // the agent is too old to send labels
			return nil
		case v.Ours:
			list.Volumes = append(list.Volumes, wire.VolumeRef{Project: v.Project, Name: v.Volume})
		}
	}
	return list
}

// storeRecreated announces the volumes that a start had to create although they should have existed.
func (s *orderStream) storeRecreated(ctx context.Context, r *wire.Report) error {
	if len(r.Recreated) == 0 || len(r.Recreated) > spec.MaxVolumes || !s.d.hasLevel(state.Level5) {
		return nil
	}
	var repeated bool
	err := s.d.store.View(func(tx *state.Tx) error {
		in, _, err := tx.Instance(r.Container)
		// A repetition would have the restored files overwritten. A report that another action has merely overtaken
		// still counts, because nothing else shows that the volume is empty.
		repeated = tx.FeatureLevel() >= state.Level7 &&
			(in.Node != s.node || r.Generation <= in.Status.DoneGeneration || r.Seq <= in.ReportSeq)
		return err
	})
	if err != nil || repeated {
		return err
	}
	_, err = s.d.node.Propose(ctx, &state.VolumesReported{
		Node:      s.node,
		Recreated: volumeRefs(r.Recreated),
		At:        time.Now().UTC(),
	})
	return err
}

// storeMissing marks the volumes that a start has not found as lost. The placer then recovers them as after an
// inventory, and repeats the order.
func (s *orderStream) storeMissing(ctx context.Context, r *wire.Report) error {
	if len(r.Missing) == 0 {
		return nil
	}
	c := &state.VolumesReported{Node: s.node, At: time.Now().UTC()}
	err := s.d.store.View(func(tx *state.Tx) error {
		in, _, err := tx.Instance(r.Container)
		// A repeated report may arrive after the restore.
		if err != nil || in.Node != s.node || in.Status.Generation != r.Generation || !in.Status.Starting() ||
			r.Seq <= in.ReportSeq {
			return err
		}
		for _, m := range in.Spec.Volumes {
			if v := (wire.VolumeRef{Project: in.Project, Name: m.Name}); slices.Contains(r.Missing, v) {
				c.Missing = append(c.Missing, state.VolumeRef(v))
			}
		}
		return nil
	})
	if err != nil || len(c.Missing) == 0 {
		return err
	}
	if _, err := s.d.node.Propose(ctx, c); err != nil {
		return err
	}
	defer s.d.wake()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sent, r.Container)
	for _, v := range c.Missing {
		delete(s.listed, wire.VolumeRef(v))
	}
	return nil
}

// stopForbiddenMounts stops containers that an earlier release has started with somebody else's personal volume.
func (s *orderStream) stopForbiddenMounts(ctx context.Context) error {
	var stops []*state.ActionScheduled
	err := s.d.store.View(func(tx *state.Tx) error {
		placed, err := tx.InstancesOn(s.node)
		volumes := tx.Volumes()
		for _, c := range placed {
			var refused *fault.Error
			if !c.Status.Pending() && c.Status.Active() &&
				errors.As(volumes.CheckMounts(c.Project, c.Spec.Volumes, c.Visitor), &refused) {
				why := refused.Sentence()
				stops = append(stops, &state.ActionScheduled{
					Container:  c.ID,
					Generation: c.Status.Generation,
					Seen:       c.Status.State,
					Action:     state.Stop,
					Why:        why.String(),
					WhyMsg:     why,
					At:         time.Now().UTC(),
				})
			}
		}
		return err
	})
	for _, stop := range stops {
		if _, err := s.d.node.Propose(ctx, stop); err != nil { // repeated with the next inventory
			s.d.logger.Warn("a container with a personal volume could not be stopped", "container", stop.Container,
				"error", err)
		}
	}
	return err
}

// sendVolumeOrders sends the pending volume deletions. It requests the inventories that deletions wait for, and those
// that arrived before the cluster could store their volumes. If a write fails, the next stream repeats it.
func (l *leadership) sendVolumeOrders(deletions []state.VolumeDeletion) {
	for _, d := range deletions {
		if s := l.stream(d.Node); s != nil && !l.transfers.Writes(d.Node, d.Volume) {
			if err := s.sendVolumeDeletion(d); err != nil {
				l.d.logger.Warn("a volume deletion could not be sent", "node", d.Node, "error", err)
			}
		}
	}
	if !l.d.hasLevel(state.Level5) {
		return
	}
	unconfirmed := l.unconfirmedDeletions()
	for _, s := range l.all() {
		if s.noteUnconfirmed(unconfirmed[s.node]) ||
			s.volumesSkipped.Load() && !s.adoptsTooEarly() && s.volumesSkipped.Swap(false) {
			if err := s.write(&wire.InventoryRequest{}); err != nil {
				l.d.logger.Debug("an inventory could not be requested", "node", s.node, "error", err)
			}
		}
	}
}

// unconfirmedDeletions returns, by node, the repositories of the deleted volumes that may never have been created.
func (l *leadership) unconfirmedDeletions() map[string][]string {
	unconfirmed := make(map[string][]string)
	_ = l.d.store.View(func(tx *state.Tx) error { // the regular inventories settle them, too
		held, err := tx.HeldVolumeDeletions()
		for _, d := range held {
			if d.Unconfirmed {
				unconfirmed[d.Node] = append(unconfirmed[d.Node], d.Repository)
			}
		}
		return err
	})
	return unconfirmed
}

// noteUnconfirmed reports whether the host has an unconfirmed deletion for which no inventory has been requested.
func (s *orderStream) noteUnconfirmed(repositories []string) (added bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.host.ready {
		return false
	}
	added = slices.ContainsFunc(repositories, func(id string) bool { return !slices.Contains(s.unconfirmed, id) })
	s.unconfirmed = repositories
	return added
}

// sendVolumeDeletion orders the deletion of a container that has nothing but the volume, which all agents understand.
func (s *orderStream) sendVolumeDeletion(d state.VolumeDeletion) error {
	order := sentOrder{generation: 1, action: state.Delete}
	s.mu.Lock()
	due := s.host.ready && s.host.dockerAway.IsZero() && s.sent[d.ID] != order &&
		!time.Now().Before(s.failedDeletions[d.ID].retryAt)
	if due {
		s.sent[d.ID] = order // before the write, because a failure can be reported immediately
	}
	s.mu.Unlock()
	if !due {
		return nil
	}
	spec := wire.Spec{Project: d.Volume.Project, Volumes: []wire.Volume{{Name: d.Volume.Name, Evict: d.Evict}}}
	deletion := &wire.Order{Term: s.lead.term, Container: d.ID, Generation: 1, Action: string(state.Delete), Spec: spec}
	err := s.write(deletion)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		delete(s.sent, d.ID)
		return err
	}
	delete(s.listed, wire.VolumeRef(d.Volume))
	return nil
}

// locateVolumes reads the homes of c's volumes, which the previous placement may just have changed. It reports false if
// c must wait for hosts to report, or for a transfer.
func (p *placer) locateVolumes(ctx context.Context, c *state.Instance) (located bool, err error) {
	if len(c.Spec.Volumes) == 0 {
		return true, nil
	}
	var wait msg.Text
	err = p.d.store.View(func(tx *state.Tx) (err error) {
		if p.homes[c.ID], err = tx.HomesOf(c); err == nil && (c.Status.Starting() || !c.Status.Pending()) {
			wait, err = p.awaitedEvidence(tx, c)
		}
		if len(p.homes[c.ID]) == 0 {
			p.deleting[c.ID] = hostsDeleting(tx, p.ids, c)
		}
		return err
	})
	if err == nil && wait == "" {
		wait, err = p.transfers.Prepare(ctx, c, p.data[c.ID])
	}
	if wait != "" {
		p.d.setProgress(c, wait, -1)
	}
	return err == nil && wait == "", err
}

// awaitedEvidence returns why it is not yet clear, after a restore, which copies of its volumes c must mount.
func (p *placer) awaitedEvidence(tx *state.Tx, c *state.Instance) (msg.Text, error) {
	if awaited, err := tx.HostsAwaitedBy(c); err != nil || len(awaited) > 0 {
		return msg.New("Waiting for these Docker hosts to report their volumes after the restore: %s.",
			strings.Join(awaited[:min(len(awaited), shownSilent)], ", ")), err
	}
	dispute, err := tx.DisputeOf(c)
	// A store that is unavailable may be gone for good. It does not hold back the only copy that any host has.
	if err != nil || dispute != "" || !tx.SnapshotAdoptionPending() || p.d.cfg.Snapshots == nil ||
		p.d.cfg.Snapshots.Off() != nil {
		return dispute, err
	}
	for _, m := range c.Spec.Volumes {
		if v, err := tx.Volume(state.VolumeRef{Project: c.Project, Name: m.Name}); err != nil || v.Review != nil {
			return "Waiting for Kiosc to search the content store for snapshots after the restore.", err
		}
	}
	return "", nil
}

// splitVolumesText explains why a container with volumes on these hosts cannot start.
func (p *placer) splitVolumesText(homes []string) (text msg.Text) {
	var names []string
	for _, id := range homes {
		names = append(names, p.d.store.NodeName(id))
	}
	return msg.New("The app's volumes are on different Docker hosts: %s. Kiosc cannot bring them together at the "+
		"moment.", strings.Join(names, ", "))
}

// errVolumeBusy delays a start until its host has deleted an earlier volume with the same name, or a transfer has ended.
var errVolumeBusy = errors.New("a volume is being deleted or transferred")

// errVolumeKept is errVolumeBusy for a deletion that is stuck, because its final snapshot fails.
var errVolumeKept = fmt.Errorf("a final snapshot has failed: %w", errVolumeBusy)

// mountedVolumes returns the volumes of an order to start. Every start passes through here, at any feature level.
func mountedVolumes(tx *state.Tx, c *state.Instance) ([]wire.Volume, error) {
	err := tx.Volumes().CheckMounts(c.Project, c.Spec.Volumes, c.Visitor)
	var refused *fault.Error
	if errors.As(err, &refused) {
		return nil, msg.Error(msg.New("%s: %s", errSpec, refused.Sentence()), errSpec)
	}
	if err != nil {
		return nil, err
	}
	if t, err := tx.LockingTransfer(c); err != nil || t.Locks() {
		return nil, cmp.Or(err, errVolumeBusy)
	}
	if dispute, err := tx.DisputeOf(c); err != nil || dispute != "" {
		return nil, cmp.Or(err, errVolumeBusy)
	}
	list := volumes(c.Spec.Volumes)
	for i := range list {
		r := state.VolumeRef{Project: c.Project, Name: list[i].Name}
		v, err := tx.Volume(r)
		if err != nil {
			return nil, err
		}
		// A transfer may have ended since the instance was read.
		moved := tx.FeatureLevel() >= state.ReleaseA3110a68 && v.Host != "" && !v.Lost && v.Host != c.Node
		if failure, err := tx.FinalSnapshotFailure(c.Node, r); err != nil || failure.Count > 0 {
			return nil, cmp.Or(err, errVolumeKept)
		}
		repository, err := tx.CurrentRepository(r)
		if err != nil {
			return nil, err
		}
		restorable, err := tx.HasSnapshots(&repository)
		if err != nil {
			return nil, err
		}
		// It may also have been lost since the placer looked.
		if tx.DeletesVolume(c.Node, r) || moved || v.Lost && restorable {
			return nil, errVolumeBusy
		}
		if err := v.CheckComplete(); err != nil {
			return nil, msg.Error(msg.OfError(err), errSpec)
		}
		if list[i].Exists, err = tx.VolumeExists(r); err != nil {
			return nil, err
		}
		list[i].Required = list[i].Exists && (restorable || len(v.Copies) > len(v.Stale))
	}
	return list, nil
}
