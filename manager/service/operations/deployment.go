package operations

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// KindDeployment is the kind of a container's latest deployment.
const KindDeployment = "deployment"

var (
	errDeploying = fault.New(fault.Conflict, "A deployment cannot be canceled. To end it, deploy again, roll back, or "+
		"stop the app.")
	errReplaced = fault.New(fault.NotFound, "A newer deployment has replaced this one, so its outcome is no longer "+
		"known. See the app's revisions.")
)

// deploymentID derives an ID from which deploymentByID finds the container without a scan: 4 bytes of a hash, which
// make short prefixes unique, the first 8 of the container's ID, and 4 of the deployment's number.
func deploymentID(container string, number uint64) string {
	var id uuid.UUID
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", container, number))
	of, _ := uuid.Parse(container) // every container has a UUID
	copy(id[:4], sum[:])
	copy(id[4:12], of[:])
	binary.BigEndian.PutUint32(id[12:], uint32(number))
	return id.String()
}

func (r *reader) deploymentByID(text string) (*Operation, error) {
	id, err := uuid.Parse(text)
	if err != nil {
		return nil, nil
	}
	number := uint64(binary.BigEndian.Uint32(id[12:]))
	candidates, err := r.tx.ContainersByIDPrefix(fmt.Sprintf("%x-%x-%x", id[4:8], id[8:10], id[10:12]))
	if err != nil {
		return nil, fmt.Errorf("finding the container of the deployment %s: %w", text, err)
	}
	for _, candidate := range candidates {
		if deploymentID(candidate.ID, number) != text {
			continue
		}
		c, _, err := r.tx.Container(candidate.ID)
		if err != nil {
			return nil, fmt.Errorf("reading the container %s: %w", candidate.ID, err)
		}
		switch o, err := r.deployment(&c); {
		case o == nil || o.ID == text:
			return o, err
		case number < c.Deployment.Number:
			return nil, errReplaced
		}
	}
	return nil, nil
}

func (r *reader) deployments(f Filter) (list []Operation, err error) {
	if !f.selectsKind(KindDeployment) || f.Volume != "" {
		return nil, nil
	}
	containers, err := r.deployed(f)
	if err != nil {
		return nil, fmt.Errorf("listing the deployments: %w", err)
	}
	for i := range containers {
		o, err := r.deployment(&containers[i])
		if err != nil {
			return nil, err
		} else if o != nil && f.selects(o) {
			list = append(list, *o)
		}
	}
	return list, nil
}

// deployed returns the containers that can have a selected deployment. It starts from the actor's roles.
func (r *reader) deployed(f Filter) (list []state.Container, err error) {
	switch {
	case f.Container != "":
		c, _, err := r.tx.Container(f.Container)
		return []state.Container{c}, err
	case !f.All:
		return r.tx.DeployingContainers()
	case f.Project != "" && r.check(f.Project, auth.ViewContainer) != nil:
		return nil, nil
	case f.Project != "":
		return r.tx.ContainersOf(f.Project)
	}
	places, err := r.actor.Projects(r.tx, auth.ViewContainer)
	for _, p := range places {
		containers, err := r.tx.ContainersOf(p.ID)
		if err != nil {
			return nil, err
		}
		list = append(list, containers...)
	}
	return list, err
}

// deployment returns nil if the container has had none, or the actor may not see it.
func (r *reader) deployment(c *state.Container) (*Operation, error) {
	d := &c.Deployment
	if d.Number == 0 {
		return nil, nil
	}
	in, err := r.standingWith(state.OperationSubject{Type: state.SubjectContainer, Project: c.Project, ID: c.ID})
	if in == nil || err != nil {
		return nil, err
	}
	o := in.describe(deploymentID(c.ID, d.Number), KindDeployment,
		msg.New("Deploy revision %d of %s", d.Revision, c.Spec.Title))
	o.Requester, o.CreatedAt, o.FinishedAt = r.name(in, d.User), d.At, d.DecidedAt
	switch {
	case d.Phase != "": // during probation, a success can still be undone
		o.State, o.Canceling, o.FinishedAt = client.OperationRunning, d.Canceled, time.Time{}
		if in.insider {
			o.Progress.Step = deploymentStep(d)
		}
	case d.Outcome == state.OutcomeSucceeded:
		o.State = client.OperationSucceeded
	case d.Canceled:
		o.State = client.OperationCanceled
	case in.insider:
		o.State, o.Error = client.OperationFailed, d.Reason
	default:
		o.State, o.Error = client.OperationFailed, hiddenFailure
	}
	o.refusal = cmp.Or[error](r.check(c.Project, auth.StopContainer), errDeploying)
	return o, nil
}

func deploymentStep(d *state.Deployment) msg.Text {
	switch {
	case d.Failing():
		return "Undoing the failed deployment"
	case d.Trying():
		return cmp.Or(d.Reason, "Waiting for the app to respond")
	}
	return "Checking that the app keeps running"
}
