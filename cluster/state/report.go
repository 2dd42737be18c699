package state

import (
	"errors"
	"slices"
	"strconv"
	"time"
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
	// Began is StartedAt, or Time where that is earlier, because the host's clock may be wrong; zero in commands from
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
	// OutOfMemory says that the process was ended because of its memory; nil where it wasn't.
	OutOfMemory *OutOfMemory `cbor:",omitempty"`
}

func (c *ContainerReported) needs() FeatureLevel {
	switch {
	case c.OutOfMemory != nil || c.ImageDigest != "":
		return 3
	case c.Found || c.Kept:
		return 1
	}
	return 0
}

// earlyExit is how soon after its start an ended process counts as a failed start.
const earlyExit = 10 * time.Second

func (c *ContainerReported) apply(tx *Tx) (any, error) {
	cont, ok, err := tx.Instance(c.Container)
	if err == nil && !ok {
		return nil, c.endVolumeDeletion(tx)
	}
	if err != nil || cont.Node != c.Node {
		return nil, err
	}
	if c.Generation == 0 {
		if !cont.News(c) {
			return nil, nil
		}
		return nil, errors.Join(c.applyObserved(tx, &cont), cont.reconcileContainer(tx, c.Time))
	}
	if c.Generation != cont.Generation || !cont.Pending() || c.Seq <= cont.ReportSeq {
		return nil, nil // an action of a user, or a later report, has overtaken it
	}
	if c.Done && cont.Action == Delete && c.State == Deleted {
		return nil, errors.Join(cont.endAction(tx, EventOK, c.Time), cont.remove(tx), cont.reconcileContainer(tx, c.Time))
	}
	cont.ReportSeq = c.Seq
	if c.Done && cont.Action == Stop && (c.State == Initial || c.State == Created) && tx.FeatureLevel() >= 3 {
		c.State = Exited // it never ran, and is as stopped as any other
	}
	cont.observe(tx, c, c.State)
	for i := range c.Lines {
		c.Lines[i].User = cont.ActionUser
	}
	if err := cont.log(tx, c.Lines...); err != nil {
		return nil, err
	}
	if c.Done && cont.Action == Move && c.State == Deleted {
		cont.unplace()
		if err := cont.again(tx, c.Time); err != nil {
			return nil, err
		}
		return nil, errors.Join(cont.save(tx), cont.reconcileContainer(tx, c.Time))
	}
	if c.Done && cont.Starting() && c.State == Running && !c.Kept {
		if err := cont.confirmVolumes(tx, c.Time); err != nil {
			return nil, err
		}
	}
	if c.Done {
		cont.DoneGeneration = c.Generation
		status := EventOK
		if c.State == Failed || c.State == Dead || c.Kept {
			status = EventFailed
		}
		if c.State == Failed {
			cont.explain(tx, lastError(c.Lines))
		}
		if err := cont.noteImage(tx, c); err != nil {
			return nil, err
		}
		if err := errors.Join(tx.delete(bucketPending, []byte(cont.ID)),
			cont.endAction(tx, status, c.Time)); err != nil {
			return nil, err
		}
		if cont.MaxRetries == 0 && cont.Differs() {
			if err := cont.noticeFailure(tx, c.Time); err != nil {
				return nil, err
			}
		}
		tx.touch(TopicPending)
	}
	return nil, errors.Join(cont.save(tx), cont.reconcileContainer(tx, c.Time))
}

// applyObserved takes over what became of the Docker container by itself. While an action is under way its own reports
// tell; an observation is no news then.
func (c *ContainerReported) applyObserved(tx *Tx, cont *Container) error {
	next := c.State
	line := LogEntry{Time: c.Time, Level: Warning, Process: ProcessTask}
	if c.Interrupted && next == Exited && cont.wasRunning(c.Time) {
		line.Text = "Docker or its host was restarted, which ended the container. It is started again."
		if err := cont.again(tx, c.Time); err != nil {
			return err
		}
		return errors.Join(cont.log(tx, line), cont.save(tx))
	}
	switch {
	case c.Found:
		line.Text = "The Docker container " + short(c.DockerID) + " was found again on its Docker host."
	case next == "":
		next, line.Level = Failed, Severe
		line.Text = "The Docker container " + short(cont.DockerID) + " is gone from its Docker host."
	case next == Exited && c.Time.Sub(c.StartedAt) < earlyExit:
		next, line.Level = Failed, Severe
		line.Text = c.ended(true)
	case next == Exited:
		line.Text = c.ended(false)
	}
	differed := cont.Differs()
	cont.observe(tx, c, next)
	if line.Text != "" {
		if err := cont.log(tx, line); err != nil {
			return err
		}
	}
	if next == Failed || next == Exited {
		cont.explain(tx, line.Text)
		if err := cont.tellFailure(tx, c); err != nil {
			return err
		}
	}
	if cont.MaxRetries == 0 && cont.Differs() && !differed {
		if err := cont.noticeFailure(tx, c.Time); err != nil {
			return err
		}
	}
	return cont.save(tx)
}

// ended says how the process has ended; early is right after its start.
func (c *ContainerReported) ended(early bool) string {
	switch {
	case c.OutOfMemory != nil:
		return c.OutOfMemory.text()
	case early:
		return "The process in the container ended with exit code " + strconv.Itoa(c.ExitCode) + " right after its start."
	}
	return "The process in the container ended with exit code " + strconv.Itoa(c.ExitCode) + "."
}

// tellFailure tells the timeline of an app that has ended without anybody's wish. Where that was right after its start,
// the start has failed. Managers from before feature level 3 tell nothing.
func (c *Container) tellFailure(tx *Tx, r *ContainerReported) error {
	if tx.FeatureLevel() < 3 {
		return nil
	}
	e := c.Event(eventID("failed", c.ID, r.DockerID, r.Time.Format(time.RFC3339Nano)), "container_failed",
		"container {container} has failed. "+c.Reason, r.Time)
	e.Status = EventFailed
	if r.State == Exited && c.State == Failed {
		e.Of = c.DoneEvent
	}
	return tx.record(e)
}

// News tells whether an observation, a report without a generation, changes anything. Leaders ask before they put one
// into the log: hosts tell all that they have every now and then.
func (c *Container) News(r *ContainerReported) bool {
	switch {
	case r.Found:
		return c.Lost() && (r.State == Running || r.State == Paused)
	case c.Pending() || c.DockerID == "" || r.DockerID != c.DockerID:
		return false
	case r.State == "":
		return c.State != Failed
	case r.Interrupted && r.State == Exited && c.wasRunning(r.Time):
		return true
	case c.State == Failed && (r.State == Created || r.State == Exited || r.State == Dead):
		return false // failed stays until somebody acts
	case r.State == Exited:
		return c.State != Exited
	}
	return r.State != c.State || r.IP != c.IP || r.HostPort != c.HostPort || r.Silent != c.Silent && r.State == Running
}

// Lost tells whether the container should run, and counts as gone from its node.
func (c *Container) Lost() bool {
	return !c.Pending() && c.State == Failed && c.DockerID == "" && c.Expected() == Running
}

// lastWords is how long before a process may have ended that Docker's own stop has ended: its end can be reported
// first, and only then what it came from.
const lastWords = 2 * time.Minute

// wasRunning tells whether the container ran, by its users' wish, until just before at.
func (c *Container) wasRunning(at time.Time) bool {
	running := c.State == Running || c.State == Restarting
	return slices.Contains(startLike, c.Action) && (running || at.Sub(c.StatusAt) < lastWords)
}

// observe takes over the fields that a report tells of the Docker container.
func (c *Container) observe(tx *Tx, r *ContainerReported, next State) {
	if c.State != next {
		c.StatusAt = r.Time
	}
	c.noteRunning(r, next)
	c.noteSilence(tx, r)
	c.State, c.DockerID, c.IP, c.HostPort, c.ExitCode = next, r.DockerID, r.IP, r.HostPort, r.ExitCode
	c.Reason = ""
	if r.State == "" {
		c.DockerID = ""
	}
	if r.ImageID != "" {
		c.ImageID = r.ImageID
	}
}

// noteRunning keeps since when the process runs, which a pause doesn't interrupt, and whether the app answers.
func (c *Container) noteRunning(r *ContainerReported, next State) {
	switch {
	case next != Running && next != Paused:
		c.RunningSince = time.Time{}
	case c.RunningSince.IsZero() || r.DockerID != c.DockerID || next == Running && c.State != Running &&
		c.State != Paused:
		c.RunningSince = r.Began
	}
	c.Silent = r.Silent && next == Running
}

// noteSilence keeps since when the app doesn't answer.
func (c *Container) noteSilence(tx *Tx, r *ContainerReported) {
	switch {
	case !c.Silent || tx.FeatureLevel() < 3:
		c.SilentSince = time.Time{}
	case c.SilentSince.IsZero() || r.DockerID != c.DockerID:
		c.SilentSince = r.Time
	}
}

// short is a Docker id as Docker shows it.
func short(dockerID string) string {
	if len(dockerID) > 12 {
		return dockerID[:12]
	}
	return dockerID
}
