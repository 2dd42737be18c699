package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"kiosc/agent/bundles"
	"kiosc/agent/engine"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

const (
	// stopGrace is how long a process may take to end after SIGTERM, Docker's own default.
	stopGrace = 10 * time.Second
	// drainTimeout bounds the wait for a Docker container's log to be sent before it is removed.
	drainTimeout = 30 * time.Second
	// flushLines is how often the lines of a long pull are sent.
	flushLines = time.Second
	// maxLines and maxLine (bytes) bound the lines of one report, well below the limits of the protocol.
	maxLines = 1000
	maxLine  = 4 << 10
)

// job carries out one order.
type job struct {
	agent  *Agent
	engine *engine.Engine
	order  *wire.Order
	lines  []wire.TaskLine // not reported yet
	fault  bool            // the order has failed for reasons of this host
	kept   bool            // the order has failed, and the app runs as before

	recreated  []wire.VolumeRef // not reported yet
	missing    []wire.VolumeRef // the start waits for their recovery
	failure    msg.Text         // why the action failed
	needsImage bool             // the start waits for wire.Spec.Supply

	needsBundles bool   // the start waits for a repetition of its order
	expectRepeat func() // keeps that from being skipped as a duplicate

	imageVolumes *wire.ImageVolumes // of a start
	replaced     []string           // Docker IDs; see removeReplaced
	started      string             // Docker ID
}

// actions is how each action is carried out. Each function returns what the container is afterwards.
var actions = map[string]func(*job, context.Context) (state string, o wire.Observed, err error){
	"start":   (*job).start,
	"restart": (*job).start,
	"stop":    (*job).stop,
	"pause":   (*job).pause,
	"unpause": (*job).unpause,
	"delete":  (*job).delete,
	"move":    (*job).move,
}

// run carries the order out and reports how it ended. The error is for the caller that decides about trying again.
func (j *job) run(ctx context.Context) error {
	act, ok := actions[j.order.Action]
	if !ok {
		return j.fail(ctx, fmt.Errorf("this agent does not support the action %q; upgrade it to the manager's "+
			"version", j.order.Action))
	}
	state, o, err := act(j, engine.Limited(ctx, j.order.Spec.Timeout))
	j.touchSizes(ctx)
	if ctx.Err() != nil || errors.Is(err, engine.ErrUnavailable) || j.needsImage || j.needsBundles ||
		len(j.missing) > 0 {
		return err
	}
	if errors.Is(err, engine.ErrTooLong) {
		j.dropHalfMade(ctx)
	}
	if err != nil {
		return j.fail(ctx, err)
	}
	if err := j.report(ctx, true, state, o); err != nil {
		return err
	}
	if o.DockerID == "" {
		return nil
	}
	// A process that ended before this report was queued may have been seen by the event's observation already, which
	// the manager passed over because the action was under way. So look once more.
	return j.agent.observe(ctx, j.order.Container, o.DockerID)
}

func (j *job) starts() bool { return j.order.Action == "start" || j.order.Action == "restart" }

// dropHalfMade removes what an order to start has made although Docker has not said so in time: nobody knows how far it
// has come. What can't be removed now goes with the next start.
func (j *job) dropHalfMade(ctx context.Context) {
	if !j.starts() {
		return
	}
	found, err := j.engine.Find(ctx, j.order.Container)
	for _, o := range found {
		if o.Generation == j.order.Generation && o.Placement == j.order.Placement {
			err = errors.Join(err, j.engine.Remove(ctx, o.DockerID))
		}
	}
	if err != nil {
		j.agent.logger.Warn("cannot remove a Docker container whose creation timed out", "container",
			j.order.Container, "error", err)
	}
}

// fail reports that the order has failed for good, with what is left of it in Docker. An app that still runs as before
// the order stays as it is.
func (j *job) fail(ctx context.Context, cause error) error {
	j.line("task", "error", "Action failed: "+j.order.Action)
	j.line("docker", "error", cause.Error())
	j.failure = msg.Truncate(msg.OfError(cause), maxLine)
	j.fault = j.starts() && engine.IsHostFault(cause)
	left := wire.Observed{Container: j.order.Container}
	found, err := j.engine.Find(ctx, j.order.Container)
	if err == nil && len(found) > 0 {
		left = found[0]
	}
	older := func(o wire.Observed) bool { return isRunning(o) && o.Generation < j.order.Generation }
	if at := slices.IndexFunc(found, older); j.starts() && at >= 0 {
		j.line("task", "warning", "The app keeps running unchanged.")
		j.fault, j.kept = false, true
		return j.report(ctx, true, found[at].State, found[at])
	}
	return j.report(ctx, true, "failed", left)
}

// line adds a line to the next report. What is too much for one report is left out: a report that the manager refuses
// could never be delivered.
func (j *job) line(process, level, text string) {
	if len(j.lines) >= maxLines {
		return
	}
	if text = human.Sanitize(text); len(text) > maxLine {
		text = human.Truncate(text, maxLine) + " …"
	}
	j.lines = append(j.lines, wire.TaskLine{Time: time.Now(), Process: process, Level: level, Text: text})
}

// detail adds a line for superusers, to find in Docker what the log tells of.
func (j *job) detail(format string, args ...any) {
	j.line("task", "debug", fmt.Sprintf(format, args...))
}

func (j *job) step(text msg.Text, percent int) {
	message := msg.Truncate(text, maxLine)
	j.agent.progress(&wire.Progress{
		Container:  j.order.Container,
		Generation: j.order.Generation,
		Text:       message.String(),
		TextMsg:    message,
		Percent:    percent,
	})
}

func (j *job) report(ctx context.Context, done bool, state string, o wire.Observed) error {
	if o.DockerID != "" {
		j.agent.annotate(&o)
	}
	r := &wire.Report{
		Container:  j.order.Container,
		Generation: j.order.Generation,
		Done:       done,
		State:      state,
		Observed:   o,
		Lines:      j.lines,
		HostFault:  j.fault,
		Kept:       j.kept,
		Recreated:  j.recreated,
		Missing:    j.missing,
		FailureMsg: j.failure,
		NeedsImage: j.needsImage,

		NeedsBundles: j.needsBundles,
	}
	if done {
		r.ImageVolumes = j.imageVolumes
	}
	j.lines, j.recreated = nil, nil
	return j.agent.reports.add(ctx, r)
}

// start makes and starts a Docker container of the order's generation, in place of any older one. An older one goes on
// until the new one is made: where the image can't be had, a running app isn't lost. One of this generation is taken as
// far as it has come: started if it never was, else only looked at, because its process may have ended by itself since.
func (j *job) start(ctx context.Context) (string, wire.Observed, error) {
	found, err := j.engine.Find(ctx, j.order.Container)
	if err != nil {
		return "", wire.Observed{}, err
	}
	isNew := func(o wire.Observed) bool {
		return o.Generation == j.order.Generation && o.Placement == j.order.Placement
	}
	var made wire.Observed
	if at := slices.IndexFunc(found, isNew); at >= 0 {
		made = found[at]
		found = slices.Delete(found, at, at+1)
	}
	// One that has not started may have only a part of its files, so it is replaced.
	if made.DockerID == "" || made.State == "created" && (j.hasBundles() || j.order.Spec.Supply.Failed()) {
		if made, err = j.make(ctx, found); err != nil {
			return "", wire.Observed{}, err
		}
	}
	if err := j.prepareVolumes(ctx, made); err != nil {
		return "", made, err
	}
	if slices.ContainsFunc(found, isRunning) { // whose visitors wait from now on
		if err := j.report(ctx, false, "created", made); err != nil {
			return "", made, err
		}
	}
	if older, err := j.replace(ctx, found); err != nil {
		return "", older, err
	}
	if made.State == "created" {
		state, o, err := j.startDocker(ctx, made)
		if errors.Is(err, errUnfiltered) {
			j.keepReplaced()
			if err = j.engine.Remove(ctx, made.DockerID); err == nil {
				return j.start(ctx)
			}
		}
		return state, o, err
	}
	return made.State, made, nil
}

// make makes a Docker container, and reports meanwhile which older one still serves the app.
func (j *job) make(ctx context.Context, older []wire.Observed) (o wire.Observed, err error) {
	state, now := "pulling", wire.Observed{Container: j.order.Container}
	if at := slices.IndexFunc(older, isRunning); at >= 0 {
		state, now = older[at].State, older[at]
	}
	switch supply := j.order.Spec.Supply; {
	case supply == nil:
		j.line("task", "info", "Pulling image ...")
	case supply.Failure != "":
		return o, msg.Error(supply.Failure)
	case supply.Source != "":
		j.line("task", "info", "The image could not be pulled, so it was copied from "+supply.Source+".")
	}
	j.prepareDisk(ctx)
	j.step(msg.New("Pulling image %s", j.order.Spec.Image), -1)
	if err := j.report(ctx, false, state, now); err != nil {
		return o, err
	}
	want := j.agent.wantedImage(transfer.ImageOf(&j.order.Spec))
	want.Login = j.order.Spec.Registry
	imageID, pulled, err := j.image(ctx, want, func() error { return j.report(ctx, false, state, now) })
	if err != nil && j.order.Spec.ImageOnRequest && ctx.Err() == nil && !errors.Is(err, engine.ErrUnavailable) &&
		!engine.IsHostFault(err) {
		j.needsImage, j.failure = true, msg.Truncate(msg.OfError(err), maxLine)
		j.detail("Requesting the image from the leader: %s", err)
		return o, j.awaitImage(ctx, state, now)
	}
	if err != nil {
		return o, err
	}
	j.line("task", "info", "Pulling image succeeded")
	if pulled {
		j.detail("Pulled the image with ID %s.", human.ID(imageID))
	} else {
		j.detail("The image with ID %s already exists on the Docker host.", human.ID(imageID))
	}
	if err := j.engine.Retain(ctx, want.Image, imageID); err != nil {
		j.line("task", "warning", "The next build or pull may delete this image: "+err.Error())
	}
	j.step("Creating the container", -1)
	recordedID, digest := j.engine.Identify(ctx, want, imageID)
	id, err := j.create(ctx, engine.Making{Container: j.order.Container, Generation: j.order.Generation,
		Placement: j.order.Placement, Spec: j.order.Spec, ImageID: imageID, RecordedID: recordedID, ImageDigest: digest,
		DNS:       j.agent.firewall.dnsFor(j.agent.firewall.egress.Restricted(j.order.Spec.Project)),
		Warned:    func(text string) { j.line("docker", "warning", text) },
		Recreated: func(r wire.VolumeRef) { j.recreated = append(j.recreated, r) }})
	if errors.Is(err, bundles.ErrMissing) {
		err = j.awaitBundles(ctx, state, now)
	} else if missing, ok := errors.AsType[*engine.MissingVolumesError](err); ok {
		err = j.awaitVolumes(ctx, missing, state, now)
	}
	if err != nil {
		return o, err
	}
	j.detail("Created the Docker container %s on the Docker host %s.", human.ID(id), j.agent.cfg.Name)
	return j.engine.Inspect(ctx, id)
}

// awaitImage ends the job without a result. The leader repeats the order.
func (j *job) awaitImage(ctx context.Context, state string, now wire.Observed) error {
	return errors.Join(errors.New("the start is waiting for its image"), j.report(ctx, false, state, now))
}

func isRunning(o wire.Observed) bool { return o.State == "running" }

// image makes sure that the image is there, and has flush report now and then how far a pull has come.
func (j *job) image(ctx context.Context, want engine.Wanted, flush func() error) (id string, pulled bool, err error) {
	if err := j.agent.buildOwnImage(ctx, j.order.Spec.Image); err != nil {
		return "", false, err
	}
	flushed := time.Now()
	return j.engine.EnsureImage(ctx, want, func(p engine.PullProgress) {
		j.step(msg.New("Pulling image %s", j.order.Spec.Image), p.Percent)
		if p.Line == "" {
			return
		}
		j.line("docker", "info", p.Line)
		if time.Since(flushed) >= flushLines {
			flush()
			flushed = time.Now()
		}
	})
}

func (j *job) startDocker(ctx context.Context, o wire.Observed) (string, wire.Observed, error) {
	j.line("task", "info", "Starting ...")
	j.step("Starting the container", -1)
	if err := j.report(ctx, false, "created", o); err != nil {
		return "", o, err
	}
	var files sync.WaitGroup
	var noFiles string
	files.Go(func() { noFiles = j.agent.files.Problem(ctx, j.order.Spec.Project) }) // also starts the project's listener
	err := j.protect(ctx, o.DockerID)
	if files.Wait(); err != nil {
		return "", o, err
	}
	j.warnOfFiles(noFiles)
	if err := j.engine.Start(ctx, o.DockerID); err != nil {
		return "", o, err
	}
	j.started = o.DockerID
	j.line("task", "info", "Starting succeeded")
	// A process that ended at once is reported as running first: the observation after this report says how it ended.
	o, err = j.engine.Inspect(ctx, o.DockerID)
	switch {
	case o.IP != "":
		j.detail("The app's IP address in the project network is %s.", o.IP)
	case o.HostPort != 0:
		j.detail("The app is published on port %d of the Docker host.", o.HostPort)
	}
	return "running", o, err
}

// warnOfFiles logs why small files are unavailable, if the app refers to any.
func (j *job) warnOfFiles(why string) {
	spec := &j.order.Spec
	asks := func(text string) bool { return strings.Contains(text, "://"+spec.FileHost+":") }
	if why != "" && spec.FileHost != "" &&
		slices.ContainsFunc(slices.Concat(spec.Entrypoint, spec.Command, spec.Env), asks) {
		j.line("task", "warning", "The app cannot download small files on this Docker host. "+why)
	}
}

func (j *job) stop(ctx context.Context) (string, wire.Observed, error) {
	if j.order.Spec.Discard {
		return j.discard(ctx)
	}
	found, err := j.engine.Find(ctx, j.order.Container)
	if err != nil {
		return "", wire.Observed{}, err
	}
	if len(found) == 0 {
		return "initial", wire.Observed{Container: j.order.Container}, nil
	}
	var last wire.Observed
	for _, o := range found {
		stopped, err := j.stopDocker(ctx, o)
		if err != nil {
			return "", o, err
		}
		if last.DockerID == "" || last.State == "created" { // the newest that has run, not one that it has replaced
			last = stopped
		}
		if j.order.Spec.KeepLog {
			j.agent.followers.drain(ctx, o.DockerID, drainTimeout)
		}
	}
	return last.State, last, nil
}

// stopDocker ends the process in a Docker container, also in a paused one.
func (j *job) stopDocker(ctx context.Context, o wire.Observed) (wire.Observed, error) {
	if o.State == "exited" || o.State == "created" || o.State == "dead" {
		return o, nil
	}
	j.line("task", "info", "Stopping ...")
	j.step("Stopping the container", -1)
	if o.State == "paused" {
		if err := j.engine.Unpause(ctx, o.DockerID); err != nil {
			return o, err
		}
	}
	j.agent.watch.want(o.DockerID)
	if err := j.engine.Stop(ctx, o.DockerID, stopGrace); err != nil {
		return o, err
	}
	j.line("task", "info", "Stopping succeeded")
	o, err := j.engine.Inspect(ctx, o.DockerID)
	if err == nil {
		j.detail("The process terminated with exit code %d.", o.ExitCode)
	}
	return o, err
}

func (j *job) pause(ctx context.Context) (string, wire.Observed, error) {
	return j.change(ctx, "Pausing", "running", j.engine.Pause)
}

func (j *job) unpause(ctx context.Context) (string, wire.Observed, error) {
	return j.change(ctx, "Unpausing", "paused", j.engine.Unpause)
}

// change does something to the Docker container if it is in state from, and else only looks at it.
func (j *job) change(ctx context.Context, name, from string,
	do func(context.Context, string) error) (string, wire.Observed, error) {
	found, err := j.engine.Find(ctx, j.order.Container)
	if err != nil {
		return "", wire.Observed{}, err
	}
	if len(found) == 0 {
		return "", wire.Observed{}, errors.New("the Docker container no longer exists on its Docker host; start the " +
			"container again")
	}
	o := found[0]
	if o.State != from {
		return o.State, o, nil
	}
	j.line("task", "info", name+" ...")
	if err := do(ctx, o.DockerID); err != nil {
		return "", o, err
	}
	j.line("task", "info", name+" succeeded")
	o, err = j.engine.Inspect(ctx, o.DockerID)
	return o.State, o, err
}

// delete removes the container from this host, with the volumes that nobody else of the project has.
func (j *job) delete(ctx context.Context) (string, wire.Observed, error) {
	state, o, err := j.removeAll(ctx, j.order.Spec.KeepLog)
	if err != nil {
		return state, o, err
	}
	for _, v := range j.order.Spec.Volumes {
		if v.Evict {
			if err := j.evict(ctx, v.Name); err != nil {
				return "", o, err
			}
		}
		err := j.engine.RemoveVolume(ctx, j.order.Spec.Project, v.Name)
		switch {
		case errors.Is(err, engine.ErrInUse):
			j.agent.logger.Warn("a volume is in use and was not removed with its last container", "project",
				j.order.Spec.Project, "volume", v.Name)
		case err != nil:
			return "", o, err
		}
	}
	return state, o, nil
}

// move leaves the container to another host.
func (j *job) move(ctx context.Context) (string, wire.Observed, error) { return j.removeAll(ctx, true) }
