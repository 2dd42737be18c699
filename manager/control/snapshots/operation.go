package snapshots

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/operation"
)

const (
	kindName = "snapshot"
	// A user can request requestBurst snapshots in a row, and then one per requestEvery.
	requestBurst = 10
	requestEvery = 5 * time.Minute
)

// input is the input of a snapshot operation.
type input struct {
	Volume state.VolumeRef
	Reason state.SnapshotReason
	Pause  bool `cbor:",omitempty"`
	// User keeps different users from joining each other, because each expects the files as of their own request.
	User string `cbor:",omitempty"`
	// Repository is set by the scheduler, which already holds the claim on it.
	Repository string `cbor:",omitempty"`
}

type snapshotRun = operation.Run[input, state.Snapshot]

func (c *Controller) kind() operation.Kind[input, state.Snapshot] {
	return operation.Kind[input, state.Snapshot]{
		Name:       kindName,
		Permission: auth.SnapshotVolume,
		Timeout:    2 * jobTimeout, // leaves time for the queue
		MaxActive:  200,
		MaxPerUser: 4,
		TooMany:    "Too many snapshots are in progress. Try again when they have finished.",
		Retry:      func(err error) bool { return errors.Is(err, errNotLeading) && c.cfg.Operations.Recorded() },
		Run:        c.run,
	}
}

func requestFor(in input) operation.Request[input] {
	v := in.Volume
	title := msg.New("Take a scheduled snapshot of the volume %s", v.Name)
	switch in.Reason {
	case state.SnapshotManual:
		title = msg.New("Take a snapshot of the volume %s", v.Name)
	case state.SnapshotSafety:
		title = msg.New("Take a safety snapshot of the volume %s", v.Name)
	case state.SnapshotRepair:
		title = msg.New("Replace the damaged snapshots of the volume %s", v.Name)
	case state.SnapshotFinal:
		title = msg.New("Take the final snapshot of the volume %s", v.Name)
	}
	return operation.Request[input]{
		Input:   in,
		Subject: state.OperationSubject{Type: state.SubjectVolume, Project: v.Project, ID: v.Name, Name: v.Name},
		Title:   title,
	}
}

// Take takes a snapshot for an actor, and waits for it. The snapshot continues if ctx ends. The volume's apps are
// paused meanwhile if pause is set or their containers ask for it. e is added to the timeline with the outcome; after
// a success, its description names the snapshot.
func (c *Controller) Take(ctx context.Context, a auth.Actor, v state.VolumeRef, pause bool,
	e state.Event) (state.Snapshot, error) {
	r := manualRequest(a, v, pause, e)
	if !c.cfg.Operations.Recorded() {
		return c.takeThroughLeader(ctx, r)
	}
	return c.request(ctx, r)
}

// Start is Take without the wait, and returns the ID of the operation. Below feature level 7, this manager must follow
// the leader's progress, so it waits and returns no ID.
func (c *Controller) Start(ctx context.Context, a auth.Actor, v state.VolumeRef, pause bool,
	e state.Event) (id string, err error) {
	if c.cfg.Operations.Recorded() {
		return c.start(ctx, manualRequest(a, v, pause, e))
	}
	_, err = c.Take(ctx, a, v, pause, e)
	return "", err
}

func manualRequest(a auth.Actor, v state.VolumeRef, pause bool, e state.Event) operation.Request[input] {
	r := requestFor(input{Volume: v, Reason: state.SnapshotManual, Pause: pause, User: a.User.ID})
	r.Actor, r.Event = a, &e
	return r
}

// request is start, and waits for the snapshot.
func (c *Controller) request(ctx context.Context, r operation.Request[input]) (state.Snapshot, error) {
	id, err := c.start(ctx, r)
	if err != nil {
		return state.Snapshot{}, err
	}
	return c.operations.Wait(ctx, id, nil)
}

// start starts an operation within the user's rate limit.
func (c *Controller) start(ctx context.Context, r operation.Request[input]) (id string, err error) {
	if _, _, err := c.sourceOf(r.Input.Volume); err != nil {
		return "", err
	}
	if err := c.checkRate(r.Input); err != nil {
		return "", err
	}
	op, _, err := c.operations.Start(ctx, r)
	return op.ID, err
}

// checkRate replays the user's earlier operations, so that all managers apply the same limit.
func (c *Controller) checkRate(in input) error {
	if in.User == "" {
		return nil
	}
	all, err := c.cfg.Operations.Known(true) // without records, only the leader gets here
	if err != nil {
		return err
	}
	limit := rate.NewLimiter(rate.Every(requestEvery), requestBurst)
	for _, op := range slices.Backward(all) {
		if op.Kind != kindName || op.Requester.User != in.User {
			continue
		}
		if earlier, err := c.operations.Input(&op.Operation); err == nil && earlier == in && op.Active() {
			return nil // the request joins it
		}
		limit.ReserveN(op.CreatedAt, 1)
	}
	if !limit.Allow() {
		return fault.New(fault.TooMany, "You have requested too many snapshots. Try again in five minutes.")
	}
	return nil
}

// TakeSafety takes a snapshot of files that are about to be overwritten, and waits for it. Only the leader can.
func (c *Controller) TakeSafety(ctx context.Context, v state.VolumeRef) error {
	_, err := c.operations.RunHere(ctx, requestFor(input{Volume: v, Reason: state.SnapshotSafety}))
	if errors.Is(err, state.ErrOperationCanceled) {
		return fault.New(fault.Conflict, "The safety snapshot was canceled, so the files were not replaced.")
	}
	return err
}

// takeClaimed takes an automatic snapshot. The caller holds the claim.
func (c *Controller) takeClaimed(ctx context.Context, r *state.SnapshotRepository, reason state.SnapshotReason) error {
	_, err := c.operations.RunHere(ctx, requestFor(input{Volume: r.Volume, Reason: reason, Repository: r.ID}))
	return err
}

func (c *Controller) run(ctx context.Context, r *snapshotRun) (s state.Snapshot, err error) {
	l, err := c.awaitLeadership(ctx)
	if err != nil {
		return s, err
	}
	if in := r.Input; in.Repository != "" {
		return s, userError(l.take(ctx, r, state.SnapshotRepository{ID: in.Repository, Volume: in.Volume}))
	}
	return s, userError(l.takeOnDemand(ctx, r))
}

// sourceOf returns a volume's repository, which has no ID if there is none yet, and the location of its files.
func (c *Controller) sourceOf(v state.VolumeRef) (r state.SnapshotRepository, source state.SnapshotSource, err error) {
	err = c.store.View(func(tx *state.Tx) (err error) {
		if r, err = tx.CurrentRepository(v); err != nil {
			return fmt.Errorf("reading the repository of the volume %s: %w", v.Name, err)
		}
		r.Volume = v
		source, err = tx.SnapshotSource(&r)
		return err
	})
	return r, source, err
}

// takeOnDemand waits for a slot and for the repository, and then takes the snapshot.
func (l *leadership) takeOnDemand(ctx context.Context, r *snapshotRun) error {
	repository, source, err := l.sourceOf(r.Input.Volume)
	if err != nil {
		return err
	}
	if err := l.awaitHost(ctx, source.Node); err != nil {
		return err
	}
	_, _ = l.cfg.Content.Await(ctx) // OffOn reports the error
	if err := l.OffOn(source.Node); err != nil {
		return err
	}
	if err := l.ensureRecord(ctx, &repository); err != nil {
		return err
	}
	for {
		release, err := r.Acquire(ctx, l.onDemand, slotKeys(&repository, source)...)
		if err != nil {
			return err
		}
		run, released := l.try(ctx, claim{purpose: forDemand, repository: repository.ID})
		if run != nil {
			defer release()
			return run(func(ctx context.Context) error { return l.take(ctx, r, repository) })
		}
		release() // a restore can have the repository for hours, and other volumes need the slot meanwhile
		r.Report(operation.Progress{Step: "Waiting for other operations to finish", Queued: true})
		if err := l.awaitRelease(ctx, released); err != nil {
			return err
		}
	}
}

// awaitHost gives an agent time to connect to a new leader, so that a resumed snapshot does not fail.
func (l *leadership) awaitHost(ctx context.Context, node string) error {
	for time.Since(l.began) < leaderPatience && !l.reachable(node) && !l.isDown(node) {
		if err := backoff.Sleep(ctx, recheckEvery); err != nil {
			return err
		}
	}
	return nil
}

// takenEvent returns the event of a request that has succeeded, or nil if the request has none.
func takenEvent(requested *state.Event, s *state.Snapshot) *state.Event {
	if requested == nil {
		return nil
	}
	e := *requested
	e.DescriptionMsg = msg.New("take the snapshot %s of the volume {volume}", s.ID[:state.ShortSnapshotID])
	e.Description = e.DescriptionMsg.String()
	return &e
}
