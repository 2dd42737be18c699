package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/msg"
)

// ContainerReported is what a node says of a container: how far an action is (Generation set), or what became of the
// Docker container by itself (Generation 0).
type ContainerReported struct {
	Container  string
	Node       string
	Generation uint64
	// Seq grows with each report of a node; a report at or below the last one is passed over.
	Seq  uint64
	Done bool
	// State is the new state; "" in a report without generation means that the Docker container is gone.
	State    State
	DockerID string
	ImageID  string
	// ImageDigest is what the image's registry has it by; empty for one that came from none.
	ImageDigest string `cbor:",omitempty"`
	IP          string
	HostPort    int
	ExitCode    int
	StartedAt   time.Time
	// Began is StartedAt, or Time if that is earlier, because the host's clock may be wrong; zero in commands from
	// before it was kept.
	Began time.Time
	// Silent says that the app has a heartbeat URL and doesn't answer there.
	Silent bool
	// Interrupted says that a restart of Docker or of its host ended the process.
	Interrupted bool
	Time        time.Time
	Lines       []LogEntry
	// Found says that the node has the Docker container of a container that counted as lost.
	Found bool `cbor:",omitempty"`
	// Kept says that the action has failed and left the container as it was.
	Kept bool `cbor:",omitempty"`
	// OutOfMemory says that the process was ended because of its memory; nil if it wasn't.
	OutOfMemory *OutOfMemory `cbor:",omitempty"`
	// ReasonMsg is the line with the cause of a failure, for translation; see msg.Stored.
	ReasonMsg msg.Text `cbor:",omitempty"`
	// ImageVolumes has the paths of the image that a start has used; nil if unknown.
	ImageVolumes *ImageVolumes `cbor:",omitempty"`
	// Closed is set if the app's port has not accepted a connection yet.
	Closed     *ClosedPort `cbor:",omitempty"`
	Suspension Suspension  `cbor:",omitzero"`
	// Warnings are the lesser errors that the check of the app's code has found.
	Warnings []string `cbor:",omitempty"`
}

func (c *ContainerReported) needs() FeatureLevel {
	switch {
	case len(c.Warnings) > 0 || c.Closed != nil && (c.Closed.Failure != "" || c.Closed.Unknown),
		c.OutOfMemory != nil && c.OutOfMemory.Likely:
		return Level7
	case c.Suspension != Suspension{} || c.ImageVolumes != nil || c.Closed != nil:
		return ReleaseA3110a68
	case c.OutOfMemory != nil || c.ImageDigest != "":
		return Level3
	case c.Found || c.Kept:
		return 1
	}
	return 0
}

// earlyExit is how soon after its start an ended process counts as a failed start.
const earlyExit = 10 * time.Second

func (c *ContainerReported) apply(tx *Tx) (any, error) {
	in, ok, err := tx.Instance(c.Container)
	if err == nil && !ok {
		return nil, c.endVolumeDeletion(tx)
	}
	if err != nil || in.Node != c.Node {
		return nil, err
	}
	if c.Generation == 0 {
		if !in.News(c) {
			return nil, nil
		}
		return nil, errors.Join(in.logWarnings(tx, c), c.applyObserved(tx, &in), tx.reconcile(in.Container, c.Time))
	}
	if c.Generation != in.Status.Generation || !in.Status.Pending() || c.Seq <= in.ReportSeq {
		return nil, nil // an action of a user, or a later report, has overtaken it
	}
	if c.Done && in.Status.Action == Delete && c.State == Deleted {
		return nil, errors.Join(endAction(tx, &in, EventOK, c.Time), in.remove(tx), tx.reconcile(in.Container, c.Time))
	}
	in.ReportSeq = c.Seq
	if c.Done && in.Status.Action == Stop && (c.State == Initial || c.State == Created) && tx.FeatureLevel() >= Level3 {
		c.State = Exited // it never ran, and is as stopped as any other
	}
	if err := in.logWarnings(tx, c); err != nil {
		return nil, err
	}
	in.observe(tx, c, c.State)
	for i := range c.Lines {
		c.Lines[i].User = in.Status.ActionUser
	}
	if err := errors.Join(in.log(tx, c.Lines...), in.noteSuspension(tx, c)); err != nil {
		return nil, err
	}
	if c.Done && in.Status.Action == Move && c.State == Deleted {
		in.unplace()
		in.again(c.Time)
		return nil, errors.Join(in.save(tx), tx.reconcile(in.Container, c.Time))
	}
	if c.Done && in.Status.Starting() && c.State == Running && !c.Kept {
		in.FormerValues = false
		if err := in.confirmVolumes(tx, c.Time); err != nil {
			return nil, err
		}
	}
	if c.Done {
		in.Status.DoneGeneration = c.Generation
		status := EventOK
		if c.State == Failed || c.State == Dead || c.Kept {
			status = EventFailed
		}
		if c.State == Failed || c.Kept && tx.FeatureLevel() >= ReleaseA3110a68 {
			in.explain(tx, msg.Stored(lastError(c.Lines), c.ReasonMsg))
		}
		in.endDiskStop(tx)
		if err := errors.Join(in.noteImage(tx, c), in.noteImageVolumes(tx, c)); err != nil {
			return nil, err
		}
		if err := endAction(tx, &in, status, c.Time); err != nil {
			return nil, err
		}
		if in.Status.Differs() {
			if err := in.noticeExit(tx, c.Time); err != nil {
				return nil, err
			}
		}
	}
	return nil, errors.Join(in.save(tx), tx.reconcile(in.Container, c.Time))
}

// applyObserved takes over what became of the Docker container by itself. While an action is under way its own reports
// tell; an observation is no news then.
func (c *ContainerReported) applyObserved(tx *Tx, in *Instance) error {
	next := c.State
	line := LogEntry{Time: c.Time, Level: Warning, Process: ProcessTask}
	if c.Interrupted && next == Exited && in.wasRunning(c.Time) {
		line.Text = tx.logText("The app exited because Docker or its host was restarted. Restarting it.")
		if len(c.Lines) > 0 && tx.FeatureLevel() >= ReleaseA3110a68 { // the agent has stopped it, and says why
			line.Text = c.Lines[0].Text
		}
		in.again(c.Time)
		return errors.Join(in.log(tx, line), in.save(tx))
	}
	var reason msg.Text
	switch {
	case c.Found:
		reason = msg.New("The Docker container %s was found again on its Docker host.", short(c.DockerID))
	case next == "":
		next, line.Level = Failed, Severe
		reason = msg.New("The Docker container %s no longer exists on its Docker host.", short(in.DockerID))
	case next == Exited && (c.early() || c.OutOfMemory != nil && tx.FeatureLevel() >= Level7):
		next, line.Level = Failed, Severe
		reason = c.ended()
	case next == Exited:
		reason = c.ended()
	}
	reason = tx.storedText(tx.worded(reason))
	differed := in.Status.Differs()
	in.observe(tx, c, next)
	if err := in.noteSuspension(tx, c); err != nil {
		return err
	}
	if line.Text = reason.String(); line.Text != "" {
		if err := in.log(tx, line); err != nil {
			return err
		}
	}
	if next == Failed || next == Exited {
		in.explain(tx, reason)
		if err := in.tellFailure(tx, c); err != nil {
			return err
		}
	}
	if in.Status.Differs() && !differed {
		if err := in.noticeExit(tx, c.Time); err != nil {
			return err
		}
	}
	return in.save(tx)
}

func (c *ContainerReported) early() bool { return c.Time.Sub(c.StartedAt) < earlyExit }

// ended says how the process has ended.
func (c *ContainerReported) ended() msg.Text {
	switch {
	case c.OutOfMemory != nil:
		return c.OutOfMemory.text()
	case c.early():
		return msg.New("The app terminated with exit code %d immediately after it started.", c.ExitCode)
	}
	return msg.New("The app terminated with exit code %d.", c.ExitCode)
}

// tellFailure tells the timeline of an app that has ended without a request. If that was right after its start,
// the start has failed. Managers from before feature level 3 tell nothing.
func (in *Instance) tellFailure(tx *Tx, r *ContainerReported) error {
	if tx.FeatureLevel() < Level3 || in.Trial { // a deployment has its own event
		return nil
	}
	e := in.Event(eventID("failed", in.ID, r.DockerID, r.Time.Format(time.RFC3339Nano)), "container_failed",
		tx.worded(msg.New("app {container} has failed. %s", msg.Stored(in.Status.Reason, in.Status.ReasonMsg))), r.Time)
	e.Status = EventFailed
	if r.State == Exited && in.Status.State == Failed && r.early() {
		e.Of = in.Status.DoneEvent
	}
	return tx.record(e)
}

// News reports whether an observation, a report without a generation, changes anything. Leaders ask before they put one
// into the log: hosts tell all that they have every now and then.
func (in *Instance) News(r *ContainerReported) bool {
	switch {
	case r.Found:
		return in.Lost() && (r.State == Running || r.State == Paused)
	case in.Status.Pending() || in.DockerID == "" || r.DockerID != in.DockerID:
		return false
	case r.State == "":
		return in.Status.State != Failed
	case r.Interrupted && r.State == Exited && in.wasRunning(r.Time):
		return true
	case in.Status.State == Failed && (r.State == Created || r.State == Exited || r.State == Dead):
		return false // failed stays until somebody acts
	case r.State == Exited:
		return in.Status.State != Exited
	}
	return r.State != in.Status.State || r.IP != in.IP || r.HostPort != in.HostPort ||
		r.State == Running && (r.Silent != in.Status.Silent || !in.Closed.equal(in.closedAfter(r)) ||
			r.Suspension.IsZero() != in.Status.Suspension.IsZero())
}

// Lost reports whether the container should run, and counts as gone from its node.
func (in *Instance) Lost() bool {
	return !in.Status.Pending() && in.Status.State == Failed && in.DockerID == "" && in.Status.Expected() == Running
}

// lastWords is how long before a process may have ended that Docker's own stop has ended: its end can be reported
// first, and only then what it came from.
const lastWords = 2 * time.Minute

// wasRunning reports whether the container ran, as its users requested, until just before at.
func (in *Instance) wasRunning(at time.Time) bool {
	running := in.Status.State == Running || in.Status.State == Restarting
	return slices.Contains(startLike, in.Status.Action) && (running || at.Sub(in.Status.StatusAt) < lastWords)
}

// observe takes over the fields that a report tells of the Docker container.
func (in *Instance) observe(tx *Tx, r *ContainerReported, next State) {
	if in.Status.State != next {
		in.Status.StatusAt = r.Time
	}
	if tx.FeatureLevel() >= ReleaseA3110a68 {
		in.Closed = in.closedAfter(r)
	}
	// The health of a process that has outlived a failed restart does not change that failure.
	if tx.FeatureLevel() < ReleaseA3110a68 || !in.continues(r) {
		in.Status.Reason, in.Status.ReasonMsg = "", ""
	}
	in.noteRunning(r, next)
	in.noteSilence(tx, r)
	in.Status.State, in.DockerID, in.IP, in.HostPort, in.ExitCode = next, r.DockerID, r.IP, r.HostPort, r.ExitCode
	if r.State == "" {
		in.DockerID = ""
	}
	if r.ImageID != "" {
		in.ImageID = r.ImageID
	}
}

// noteRunning keeps since when the process runs, which a pause doesn't interrupt, and whether the app answers.
func (in *Instance) noteRunning(r *ContainerReported, next State) {
	switch {
	case next != Running && next != Paused:
		in.Status.RunningSince = time.Time{}
	case in.Status.RunningSince.IsZero() || r.DockerID != in.DockerID ||
		next == Running && in.Status.State != Running && in.Status.State != Paused:
		in.Status.RunningSince = r.Began
	}
	in.Status.Silent = r.Silent && next == Running
}

// noteSilence keeps since when the app doesn't answer.
func (in *Instance) noteSilence(tx *Tx, r *ContainerReported) {
	switch {
	case !in.Status.Silent || tx.FeatureLevel() < Level3:
		in.Status.SilentSince = time.Time{}
	case in.Status.SilentSince.IsZero() || r.DockerID != in.DockerID:
		in.Status.SilentSince = r.Time
	}
}

// short is a Docker id as Docker shows it.
func short(dockerID string) string {
	if len(dockerID) > 12 {
		return dockerID[:12]
	}
	return dockerID
}
