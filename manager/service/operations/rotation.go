package operations

import (
	"fmt"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/client"
)

// KindRotation is the kind of the latest rotation of the cluster key or the CA.
const KindRotation = "key-rotation"

var errRotating = fault.New(fault.Conflict, "A rotation cannot be canceled. If it waits for an unreachable node, "+
	"repeat the rotation's command with --leave-behind, or remove the node.")

func (r *reader) rotations(f Filter) ([]Operation, error) {
	if !f.selectsKind(KindRotation) || !f.maySelect(state.OperationSubject{Type: state.SubjectSite}) {
		return nil, nil
	}
	o, err := r.rotation()
	if o == nil || !f.selects(o) {
		return nil, err
	}
	return []Operation{*o}, nil
}

func (r *reader) rotationByID(id string) (*Operation, error) {
	o, err := r.rotation()
	if o == nil || o.ID != id {
		return nil, err
	}
	return o, nil
}

// rotation returns nil if there has been none, or the actor may not see it.
func (r *reader) rotation() (*Operation, error) {
	in, err := r.standingWith(state.OperationSubject{Type: state.SubjectSite})
	if in == nil || err != nil {
		return nil, err
	}
	rotation, ok, err := r.tx.Rotation()
	if err != nil {
		return nil, fmt.Errorf("reading the rotation: %w", err)
	} else if !ok {
		return nil, nil
	}
	o := in.describe(rotation.ID, KindRotation, "Rotate the cluster key")
	if rotation.Of == state.RotateCA {
		o.Title = "Rotate the certificate authority"
	}
	o.Requester, o.CreatedAt, o.refusal = rotation.StartedBy, rotation.StartedAt, errRotating
	if rotation.UnderWay() {
		o.State, o.Progress.Step = client.OperationRunning, rotationStep(rotation.Step)
	} else {
		o.State, o.FinishedAt = client.OperationSucceeded, rotation.StepAt
	}
	return o, nil
}

func rotationStep(step state.RotationStep) msg.Text {
	switch step {
	case state.Spreading:
		return "Step 1 of 3: distributing the new key"
	case state.Switching:
		return "Step 2 of 3: switching to the new key"
	}
	return "Step 3 of 3: removing the old key"
}
