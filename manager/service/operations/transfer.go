package operations

import (
	"context"
	"fmt"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/control/operation"
)

// KindTransfer is the kind of a volume's move, restore or import.
const KindTransfer = "transfer"

func (r *reader) transfers(f Filter) (list []Operation, err error) {
	if !f.selectsKind(KindTransfer) || f.Container != "" {
		return nil, nil
	}
	read := r.tx.ActiveTransfers
	if f.All {
		read = r.tx.Transfers
	}
	all, err := read()
	if err != nil {
		return nil, fmt.Errorf("listing the volume transfers: %w", err)
	}
	for i := range all {
		o, err := r.transfer(&all[i], f)
		if err != nil {
			return nil, err
		} else if o != nil {
			list = append(list, *o)
		}
	}
	return list, nil
}

func (r *reader) transferByID(id string) (*Operation, error) {
	t, _, err := r.tx.VolumeTransfer(id)
	if err != nil {
		return nil, fmt.Errorf("reading the volume transfer %s: %w", id, err)
	}
	return r.transfer(&t, Filter{})
}

// transfer describes a transfer by the first of its volumes that is selected and visible. It returns nil if none is.
func (r *reader) transfer(t *state.VolumeTransfer, f Filter) (*Operation, error) {
	for _, name := range t.Names {
		subject := state.OperationSubject{Type: state.SubjectVolume, Project: t.Project, ID: name}
		if !f.maySelect(subject) {
			continue
		}
		if in, err := r.standingWith(subject); err != nil {
			return nil, err
		} else if in != nil {
			return r.describeTransfer(in, t), nil
		}
	}
	return nil, nil
}

// describeTransfer shows the step and the failure to everyone, as the volume's page does.
func (r *reader) describeTransfer(in *standing, t *state.VolumeTransfer) *Operation {
	o := in.describe(t.ID, KindTransfer, transferTitle(t.Kind, in.subject.Name))
	o.Requester, o.CreatedAt, o.FinishedAt = r.name(in, t.User), t.RequestedAt, t.EndedAt
	view, refusal := r.volumes.Transfer(in.volume, t)
	switch {
	case view.Pending():
		o.Progress = operation.Progress{
			Step:       view.Step,
			Bytes:      view.Done,
			TotalBytes: view.Total,
			Queued:     t.Phase == state.TransferQueued,
		}
		if o.State = client.OperationRunning; o.Progress.Queued {
			o.State = client.OperationQueued
		}
	case view.Outcome == client.OutcomeSucceeded:
		o.State = client.OperationSucceeded
	case view.Outcome == client.OutcomeCanceled:
		o.State = client.OperationCanceled
	default:
		o.State, o.Error = client.OperationFailed, view.Error
	}
	o.refusal = forbidden(refusal)
	o.cancel = func(ctx context.Context) error {
		return r.cfg.Volumes.CancelTransfer(ctx, r.actor, in.volume.VolumeRef, t.ID)
	}
	return o
}

func transferTitle(kind state.TransferKind, volume string) msg.Text {
	switch kind {
	case state.TransferMove:
		return msg.New("Move the volume %s", volume)
	case state.TransferRestore:
		return msg.New("Restore the volume %s", volume)
	}
	return msg.New("Import an archive into the volume %s", volume)
}
