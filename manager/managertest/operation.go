package managertest

import (
	"context"
	"sync"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/operation"
)

// Chores is a kind of operation that runs until a test finishes it. Canceling needs auth.StopContainer.
type Chores struct {
	site   *Site
	handle *operation.Handle[string, string]
	ends   sync.Map // input → chan error
	inputs sync.Map // operation ID → input
}

// ChoreSecret is in the input and the result of every chore, and ChoreAddress is its requester's IP address.
const (
	ChoreSecret  = "chore-secret"
	ChoreAddress = "192.0.2.77"
)

// Chores registers the kind "chore".
func (s *Site) Chores() *Chores {
	c := &Chores{site: s}
	c.handle = operation.Register(s.Operations, operation.Kind[string, string]{
		Name:       "chore",
		Permission: auth.StopContainer,
		MaxActive:  state.MaxOperations,
		MaxPerUser: state.MaxOperations,
		Run: func(ctx context.Context, r *operation.Run[string, string]) (string, error) {
			r.Report(operation.Progress{Step: "Sweeping", Bytes: 1 << 20, TotalBytes: 4 << 20})
			end, _ := c.ends.Load(r.Input)
			select {
			case err := <-end.(chan error):
				return ChoreSecret, err
			case <-ctx.Done():
				return "", ctx.Err()
			}
		},
	})
	return c
}

// Start requests a chore as a user, who is optional, and returns its ID once it reports progress.
func (c *Chores) Start(user state.User, subject state.OperationSubject) string {
	t := c.site.T
	t.Helper()
	input := ChoreSecret + uuid.NewString()
	c.ends.Store(input, make(chan error, 1))
	op, _, err := c.handle.Start(t.Context(), operation.Request[string]{
		Input:   input,
		Subject: subject,
		Title:   "Sweep <up>",
		Actor:   auth.Actor{User: user}.From(ChoreAddress),
	})
	require.NoError(t, err)
	c.inputs.Store(op.ID, input)
	require.Eventually(t, func() bool {
		s, err := c.site.Operations.Get(t.Context(), op.ID)
		return err == nil && s.Progress.Bytes > 0
	}, Patience, Patience/10000)
	return op.ID
}

// Finish ends a chore, and waits for its outcome. It fails if a reason is given.
func (c *Chores) Finish(id string, reason msg.Text) {
	c.site.T.Helper()
	input, _ := c.inputs.Load(id)
	end, _ := c.ends.Load(input)
	var failure error
	if reason != "" {
		failure = fault.New(fault.Conflict, reason)
	}
	end.(chan error) <- failure
	_, err := c.site.Operations.Wait(c.site.T.Context(), id, nil)
	require.NoError(c.site.T, err)
}

// OnContainer returns the subject for a container of a project.
func OnContainer(project, id string) state.OperationSubject {
	return state.OperationSubject{Type: state.SubjectContainer, Project: project, ID: id, Name: "Former title"}
}

// OnVolume returns the subject for a volume.
func OnVolume(v state.VolumeRef) state.OperationSubject {
	return state.OperationSubject{Type: state.SubjectVolume, Project: v.Project, ID: v.Name, Name: v.Name}
}
