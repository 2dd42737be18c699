package volumetransfer

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/control/schedule"
)

const (
	// maxDrainQueue limits a drain's active transfers, and maxDrainRequests those that one pass adds.
	maxDrainQueue    = 200
	maxDrainRequests = 10
)

// repeats are the delays before a failed automatic transfer is requested again.
var repeats = backoff.Policy{First: 5 * time.Second, Max: 15 * time.Minute}

// due reports whether an automatic transfer may follow this one.
func due(last *state.VolumeTransfer) bool {
	delay := repeats.Delay(last.Failures + 1)
	return !last.Active() && (last.Phase != state.TransferFailed || time.Since(last.EndedAt) >= delay)
}

// requestTransfer queues an automatic transfer unless the volume has one, or has had a failure recently. It returns the
// reason if the state refuses it.
func (p *Planner) requestTransfer(ctx context.Context, c state.VolumeTransferRequested) (refusal msg.Text, err error) {
	var last state.VolumeTransfer
	err = p.cfg.Store.View(func(tx *state.Tx) (err error) {
		last, err = tx.TransferOf(c.Volume)
		return err
	})
	if err != nil || !due(&last) {
		return "", err
	}
	c.ID, c.At = uuid.NewString(), time.Now().UTC()
	if _, err = p.cfg.Node.Propose(ctx, &c); fault.CodeOf(err) == fault.Conflict {
		return sentence(err), nil
	}
	return "", err
}

// drainVolumes requests moves for the volumes on draining hosts.
func (p *Planner) drainVolumes(ctx context.Context, active []state.VolumeTransfer) error {
	if time.Now().Before(p.nextDrainPass) || !p.enabled() {
		return nil
	}
	for _, id := range p.ids {
		h := p.hosts[id]
		if h.Node.Availability != state.Draining || h.Node.Health == state.Down {
			continue
		}
		free := maxDrainQueue
		for _, t := range active {
			if t.From == id {
				free--
			}
		}
		var waiting []state.VolumeRef
		began := time.Now()
		err := p.cfg.Store.View(func(tx *state.Tx) (err error) {
			waiting, err = tx.MovableVolumes(id, min(free, maxDrainRequests), due)
			return err
		})
		p.nextDrainPass = time.Now().Add(10 * time.Since(began)) // a host can have thousands of volumes
		for _, r := range waiting {
			if err == nil {
				_, err = p.requestTransfer(ctx, state.VolumeTransferRequested{Volume: r, Kind: state.TransferMove,
					Cause: state.ForDrain})
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// colocate requests moves that bring the volumes of an instance to one host on which it can run.
func (p *Planner) colocate(ctx context.Context, in *state.Instance, want schedule.Want,
	volumes []state.Volume) (msg.Text, error) {
	volumes = slices.DeleteFunc(volumes, func(v state.Volume) bool { return v.Lost || p.hosts[v.Host] == nil })
	to := p.commonHost(in, want, volumes)
	for _, v := range volumes {
		if to == "" || v.Host == to {
			continue
		}
		refusal, err := p.requestTransfer(ctx, state.VolumeTransferRequested{Volume: v.VolumeRef,
			Kind: state.TransferMove, Cause: state.ForColocate, To: to})
		if refusal != "" || err != nil {
			return refusal, err
		}
	}
	return "", nil
}

// commonHost returns where an instance's volumes should be, or "" if none should move. It prefers the host of a
// project's volume, because moving that would also move the personal volumes of all users. A host without any of them
// is chosen only if the instance's definition or egress policy rules out theirs.
func (p *Planner) commonHost(in *state.Instance, want schedule.Want, volumes []state.Volume) string {
	var homes, shared []schedule.Host
	for _, v := range volumes {
		h := schedule.Without(want, *p.hosts[v.Host])
		if cannotTransfer(&h) != "" {
			return ""
		}
		if homes = append(homes, h); v.Owner == "" {
			shared = append(shared, h)
		}
	}
	// Pick would balance the load, and so choose differently each time.
	for _, h := range slices.Concat(shared, homes) {
		conflict := func(v state.Volume) bool { return slices.Contains(v.Copies, h.Node.ID) }
		if schedule.Against(want, h) == "" && !slices.ContainsFunc(volumes, conflict) {
			return h.Node.ID
		}
	}
	temporary := func(o schedule.Obstacle) bool {
		return o != schedule.Constraint && o != schedule.Data && o != schedule.Egress
	}
	if slices.ContainsFunc(schedule.Why(want, homes), temporary) {
		return ""
	}
	var others []schedule.Host
	for _, id := range p.ids {
		if h := p.hosts[id]; cannotTransfer(h) == "" && schedule.Against(want, *h) == "" {
			others = append(others, *h)
		}
	}
	others = preferring(others, func(h schedule.Host) bool { return h.Node.ID != p.transfers[in.ID].To })
	id, _ := schedule.Pick(want, others)
	return id
}

// recoverVolume requests the restore of a volume that is lost, or whose host is down if the container asks for that. It
// returns why the instance must wait, because it would otherwise start with an empty volume.
func (p *Planner) recoverVolume(ctx context.Context, in *state.Instance, v *state.Volume) (wait msg.Text, err error) {
	home := p.hosts[v.Host]
	down := !v.Lost && !v.Reserved && home != nil && home.Node.Health == state.Down
	if !v.Lost && v.Host != "" && !v.Reserved && !(down && p.restoresAutomatically(&in.Spec)) {
		return "", nil
	}
	var repository state.SnapshotRepository
	var adopting, restorable bool
	err = p.cfg.Store.View(func(tx *state.Tx) (err error) {
		adopting = tx.SnapshotAdoptionPending()
		if repository, err = tx.CurrentRepository(v.VolumeRef); err == nil {
			restorable, err = tx.HasSnapshots(&repository)
		}
		return err
	})
	switch {
	case err != nil:
		return "", err
	case p.cfg.Snapshots == nil:
		return "", nil
	case adopting && (restorable || p.cfg.Snapshots.Off() == nil):
		return "Waiting for Kiosc to search the content store for snapshots after the restore.", nil
	case repository.RecoveryPoint.ID == "" && repository.Unprotected() && v.Lost:
		return msg.New("The volume %s is lost, and its recovery point is damaged. Ask an administrator to restore "+
			"the content store, or delete the volume to start with an empty one.", v.Name), nil
	case repository.RecoveryPoint.ID == "" && restorable && v.Lost:
		return msg.New("The volume %s is lost, and its snapshots hold only files that were replaced later. Restore "+
			"one of them, import the files again, or delete the volume to start with an empty one.", v.Name), nil
	case repository.RecoveryPoint.ID == "":
		return "", nil
	}
	refusal, err := p.requestTransfer(ctx, state.VolumeTransferRequested{Volume: v.VolumeRef,
		Kind: state.TransferRestore, Cause: state.ForFailover, Snapshot: repository.RecoveryPoint.ID})
	if refusal != "" {
		return refusal, err
	}
	return msg.New("Restoring the volume %s from its recovery point.", v.Name), err
}

func (p *Planner) restoresAutomatically(s *spec.Spec) bool {
	return s.AutoRestore || !s.IgnoreSnapshotDefaults && p.cfg.Snapshots != nil && p.cfg.Snapshots.AutoRestore()
}

// Prepare requests the transfers that an instance needs before it can start. data are its data mounts. It
// returns why the instance must wait.
func (p *Planner) Prepare(ctx context.Context, in *state.Instance, data []state.DataMount) (wait msg.Text, err error) {
	if in.Status.Pending() && !in.Status.Active() || !p.enabled() {
		return "", nil
	}
	host := p.hosts[in.Node]
	if host != nil && host.Node.Health != state.Down && in.Status.Pending() && !in.Status.Starting() {
		return "", nil // the order creates no Docker container
	}
	var volumes []state.Volume
	err = p.cfg.Store.View(func(tx *state.Tx) (err error) {
		volumes, p.transfers[in.ID], err = transferState(tx, in.Project, in.Spec.Volumes)
		if err == nil {
			p.stale[in.ID], err = tx.StaleHostsOf(in)
		}
		return err
	})
	t := p.transfers[in.ID]
	if err != nil || t.Locks() || t.Active() && !in.Status.Pending() {
		return transferText(&t), err
	}
	for _, v := range volumes {
		why, err := p.recoverVolume(ctx, in, &v)
		if err != nil {
			return "", err
		}
		if wait == "" && why != "" {
			wait = msg.Join(" ", why, failureText(&t))
		}
	}
	if wait == "" && in.Status.Pending() && !t.Active() {
		want := schedule.Want{Spec: &in.Spec, Node: in.Node, Data: data, Restricted: p.restricted(in.Project)}
		return p.colocate(ctx, in, want, volumes)
	}
	return wait, nil
}

// transferState returns the records of the mounted volumes, and the transfer of theirs that matters most: one that
// locks, is active or has failed, in this order.
func transferState(tx *state.Tx, project string,
	mounts []spec.VolumeMount) (volumes []state.Volume, most state.VolumeTransfer, err error) {
	for _, m := range mounts {
		r := state.VolumeRef{Project: project, Name: m.Name}
		v, err := tx.Volume(r)
		if err != nil {
			return nil, most, err
		}
		t, err := tx.TransferOf(r)
		if err != nil {
			return nil, most, err
		}
		if t.Locks() || t.Active() && !most.Locks() || t.Phase == state.TransferFailed && !most.Active() {
			most = t
		}
		volumes = append(volumes, v)
	}
	return volumes, most, nil
}

func transferText(t *state.VolumeTransfer) msg.Text {
	if t.Kind == state.TransferMove {
		return msg.Join(" ", "The app's volumes are moving to another Docker host.", t.Status)
	}
	if t.Cause == state.ForFailover && t.Phase == state.TransferQueued && t.From == "" && t.Status != "" {
		return msg.New("The volume %s is lost and cannot be restored at the moment. %s To start with an empty volume, "+
			"delete this one.", t.Names[0], t.Status)
	}
	return msg.Join(" ", "The app's volume is being restored.", t.Status)
}

func failureText(t *state.VolumeTransfer) msg.Text {
	if t.Phase != state.TransferFailed || t.Cause == "" {
		return ""
	}
	return t.Status
}
