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

// execution carries out one order.
type execution struct {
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

// actions maps each action to its implementation, which returns the container's state afterwards.
var actions = map[string]func(*execution, context.Context) (state string, o wire.Observed, err error){
	"start":   (*execution).start,
	"restart": (*execution).start,
	"stop":    (*execution).stop,
	"pause":   (*execution).pause,
	"unpause": (*execution).unpause,
	"delete":  (*execution).delete,
	"move":    (*execution).move,
}

// run executes the order and reports its result. The caller uses the error to decide whether to retry.
func (x *execution) run(ctx context.Context) error {
	act, ok := actions[x.order.Action]
	if !ok {
		return x.fail(ctx, fmt.Errorf("this agent does not support the action %q; upgrade it to the manager's "+
			"version", x.order.Action))
	}
	state, o, err := act(x, engine.Limited(ctx, x.order.Spec.Timeout))
	x.touchSizes(ctx)
	if ctx.Err() != nil || errors.Is(err, engine.ErrUnavailable) || x.needsImage || x.needsBundles ||
		len(x.missing) > 0 {
		return err
	}
	if errors.Is(err, engine.ErrTooLong) {
		x.dropHalfMade(ctx)
	}
	if err != nil {
		return x.fail(ctx, err)
	}
	if err := x.report(ctx, true, state, o); err != nil {
		return err
	}
	if o.DockerID == "" {
		return nil
	}
	// A process that ended before this report was queued may have been seen by the event's observation already, which
	// the manager passed over because the action was under way. So look once more.
	return x.agent.observe(ctx, x.order.Container, o.DockerID)
}

func (x *execution) starts() bool { return x.order.Action == "start" || x.order.Action == "restart" }

// dropHalfMade removes what a start has created after Docker timed out, because its state is unknown. The next start
// removes anything that remains.
func (x *execution) dropHalfMade(ctx context.Context) {
	if !x.starts() {
		return
	}
	found, err := x.engine.Find(ctx, x.order.Container)
	for _, o := range found {
		if o.Generation == x.order.Generation && o.Placement == x.order.Placement {
			err = errors.Join(err, x.engine.Remove(ctx, o.DockerID))
		}
	}
	if err != nil {
		x.agent.logger.Warn("cannot remove a Docker container whose creation timed out", "container",
			x.order.Container, "error", err)
	}
}

// fail reports a permanent failure, with what remains in Docker. An app that still runs is left unchanged.
func (x *execution) fail(ctx context.Context, cause error) error {
	x.line("task", "error", "Action failed: "+x.order.Action)
	x.line("docker", "error", cause.Error())
	x.failure = msg.Truncate(msg.OfError(cause), maxLine)
	x.fault = x.starts() && engine.IsHostFault(cause)
	left := wire.Observed{Container: x.order.Container}
	found, err := x.engine.Find(ctx, x.order.Container)
	if err == nil && len(found) > 0 {
		left = found[0]
	}
	older := func(o wire.Observed) bool { return isRunning(o) && o.Generation < x.order.Generation }
	if at := slices.IndexFunc(found, older); x.starts() && at >= 0 {
		x.line("task", "warning", "The app keeps running unchanged.")
		x.fault, x.kept = false, true
		return x.report(ctx, true, found[at].State, found[at])
	}
	return x.report(ctx, true, "failed", left)
}

// line adds a line to the next report. It drops excess lines, because the manager would reject the report forever.
func (x *execution) line(process, level, text string) {
	if len(x.lines) >= maxLines {
		return
	}
	if text = human.Sanitize(text); len(text) > maxLine {
		text = human.Truncate(text, maxLine) + " …"
	}
	x.lines = append(x.lines, wire.TaskLine{Time: time.Now(), Process: process, Level: level, Text: text})
}

// detail adds a line that helps superusers to find the object in Docker.
func (x *execution) detail(format string, args ...any) {
	x.line("task", "debug", fmt.Sprintf(format, args...))
}

func (x *execution) step(text msg.Text, percent int) {
	message := msg.Truncate(text, maxLine)
	x.agent.progress(&wire.Progress{
		Container:  x.order.Container,
		Generation: x.order.Generation,
		Text:       message.String(),
		TextMsg:    message,
		Percent:    percent,
	})
}

func (x *execution) report(ctx context.Context, done bool, state string, o wire.Observed) error {
	if o.DockerID != "" {
		x.agent.annotate(&o)
	}
	r := &wire.Report{
		Container:  x.order.Container,
		Generation: x.order.Generation,
		Done:       done,
		State:      state,
		Observed:   o,
		Lines:      x.lines,
		HostFault:  x.fault,
		Kept:       x.kept,
		Recreated:  x.recreated,
		Missing:    x.missing,
		FailureMsg: x.failure,
		NeedsImage: x.needsImage,

		NeedsBundles: x.needsBundles,
	}
	if done {
		r.ImageVolumes = x.imageVolumes
	}
	x.lines, x.recreated = nil, nil
	return x.agent.reports.add(ctx, r)
}

// start creates and starts a Docker container of the order's generation, and replaces any older one. The older one runs
// until the new one exists, so a missing image does not stop the app. An existing one of this generation is started if
// it never ran, and otherwise only inspected, because its process may have exited since.
func (x *execution) start(ctx context.Context) (string, wire.Observed, error) {
	found, err := x.engine.Find(ctx, x.order.Container)
	if err != nil {
		return "", wire.Observed{}, err
	}
	isNew := func(o wire.Observed) bool {
		return o.Generation == x.order.Generation && o.Placement == x.order.Placement
	}
	var made wire.Observed
	if at := slices.IndexFunc(found, isNew); at >= 0 {
		made = found[at]
		found = slices.Delete(found, at, at+1)
	}
	// One that has not started may have only a part of its files, so it is replaced.
	if made.DockerID == "" || made.State == "created" && (x.hasBundles() || x.order.Spec.Supply.Failed()) {
		if made, err = x.make(ctx, found); err != nil {
			return "", wire.Observed{}, err
		}
	}
	if err := x.prepareVolumes(ctx, made); err != nil {
		return "", made, err
	}
	if slices.ContainsFunc(found, isRunning) { // whose visitors wait from now on
		if err := x.report(ctx, false, "created", made); err != nil {
			return "", made, err
		}
	}
	if older, err := x.replace(ctx, found); err != nil {
		return "", older, err
	}
	if made.State == "created" {
		state, o, err := x.startDocker(ctx, made)
		if errors.Is(err, errUnfiltered) {
			x.keepReplaced()
			if err = x.engine.Remove(ctx, made.DockerID); err == nil {
				return x.start(ctx)
			}
		}
		return state, o, err
	}
	return made.State, made, nil
}

// make creates a Docker container, and reports meanwhile which older one still serves the app.
func (x *execution) make(ctx context.Context, older []wire.Observed) (o wire.Observed, err error) {
	state, now := "pulling", wire.Observed{Container: x.order.Container}
	if at := slices.IndexFunc(older, isRunning); at >= 0 {
		state, now = older[at].State, older[at]
	}
	switch supply := x.order.Spec.Supply; {
	case supply == nil:
		x.line("task", "info", "Pulling image ...")
	case supply.Failure != "":
		return o, msg.Error(supply.Failure)
	case supply.Source != "":
		x.line("task", "info", "The image could not be pulled, so it was copied from "+supply.Source+".")
	}
	x.prepareDisk(ctx)
	x.step(msg.New("Pulling image %s", x.order.Spec.Image), -1)
	if err := x.report(ctx, false, state, now); err != nil {
		return o, err
	}
	want := x.agent.wantedImage(transfer.ImageOf(&x.order.Spec))
	want.Login = x.order.Spec.Registry
	imageID, pulled, err := x.image(ctx, want, func() error { return x.report(ctx, false, state, now) })
	if err != nil && x.order.Spec.ImageOnRequest && ctx.Err() == nil && !errors.Is(err, engine.ErrUnavailable) &&
		!engine.IsHostFault(err) {
		x.needsImage, x.failure = true, msg.Truncate(msg.OfError(err), maxLine)
		x.detail("Requesting the image from the leader: %s", err)
		return o, x.awaitImage(ctx, state, now)
	}
	if err != nil {
		return o, err
	}
	x.line("task", "info", "Pulling image succeeded")
	if pulled {
		x.detail("Pulled the image with ID %s.", human.ID(imageID))
	} else {
		x.detail("The image with ID %s already exists on the Docker host.", human.ID(imageID))
	}
	if err := x.engine.Retain(ctx, want.Image, imageID); err != nil {
		x.line("task", "warning", "The next build or pull may delete this image: "+err.Error())
	}
	x.step("Creating the Docker container", -1)
	recordedID, digest := x.engine.Identify(ctx, want, imageID)
	id, err := x.create(ctx, engine.Making{Container: x.order.Container, Generation: x.order.Generation,
		Placement: x.order.Placement, Spec: x.order.Spec, ImageID: imageID, RecordedID: recordedID, ImageDigest: digest,
		DNS:       x.agent.firewall.dnsFor(x.agent.firewall.egress.Restricted(x.order.Spec.Project)),
		Warned:    func(text string) { x.line("docker", "warning", text) },
		Recreated: func(r wire.VolumeRef) { x.recreated = append(x.recreated, r) }})
	if errors.Is(err, bundles.ErrMissing) {
		err = x.awaitBundles(ctx, state, now)
	} else if missing, ok := errors.AsType[*engine.MissingVolumesError](err); ok {
		err = x.awaitVolumes(ctx, missing, state, now)
	}
	if err != nil {
		return o, err
	}
	x.detail("Created the Docker container %s on the Docker host %s.", human.ID(id), x.agent.cfg.Name)
	return x.engine.Inspect(ctx, id)
}

// awaitImage ends the order without a result. The leader repeats the order.
func (x *execution) awaitImage(ctx context.Context, state string, now wire.Observed) error {
	return errors.Join(errors.New("the start is waiting for its image"), x.report(ctx, false, state, now))
}

func isRunning(o wire.Observed) bool { return o.State == "running" }

// image pulls the image if necessary, and calls flush periodically to report the progress.
func (x *execution) image(ctx context.Context, want engine.Wanted,
	flush func() error) (id string, pulled bool, err error) {
	if err := x.agent.buildOwnImage(ctx, x.order.Spec.Image); err != nil {
		return "", false, err
	}
	flushed := time.Now()
	return x.engine.EnsureImage(ctx, want, func(p engine.PullProgress) {
		x.step(msg.New("Pulling image %s", x.order.Spec.Image), p.Percent)
		if p.Line == "" {
			return
		}
		x.line("docker", "info", p.Line)
		if time.Since(flushed) >= flushLines {
			flush()
			flushed = time.Now()
		}
	})
}

func (x *execution) startDocker(ctx context.Context, o wire.Observed) (string, wire.Observed, error) {
	x.line("task", "info", "Starting ...")
	x.step("Starting the app", -1)
	if err := x.report(ctx, false, "created", o); err != nil {
		return "", o, err
	}
	var files sync.WaitGroup
	var noFiles string
	// This also starts the project's listener.
	files.Go(func() { noFiles = x.agent.files.Problem(ctx, x.order.Spec.Project) })
	err := x.protect(ctx, o.DockerID)
	if files.Wait(); err != nil {
		return "", o, err
	}
	x.warnOfFiles(noFiles)
	if err := x.engine.Start(ctx, o.DockerID); err != nil {
		return "", o, err
	}
	x.started = o.DockerID
	x.line("task", "info", "Starting succeeded")
	// A process that ended at once is reported as running first: the observation after this report says how it ended.
	o, err = x.engine.Inspect(ctx, o.DockerID)
	switch {
	case o.IP != "":
		x.detail("The app's IP address in the project network is %s.", o.IP)
	case o.HostPort != 0:
		x.detail("The app is published on port %d of the Docker host.", o.HostPort)
	}
	return "running", o, err
}

// warnOfFiles logs why small files are unavailable, if the app refers to any.
func (x *execution) warnOfFiles(why string) {
	spec := &x.order.Spec
	asks := func(text string) bool { return strings.Contains(text, "://"+spec.FileHost+":") }
	if why != "" && spec.FileHost != "" &&
		slices.ContainsFunc(slices.Concat(spec.Entrypoint, spec.Command, spec.Env), asks) {
		x.line("task", "warning", "The app cannot download small files on this Docker host. "+why)
	}
}

func (x *execution) stop(ctx context.Context) (string, wire.Observed, error) {
	if x.order.Spec.Discard {
		return x.discard(ctx)
	}
	found, err := x.engine.Find(ctx, x.order.Container)
	if err != nil {
		return "", wire.Observed{}, err
	}
	if len(found) == 0 {
		return "initial", wire.Observed{Container: x.order.Container}, nil
	}
	var last wire.Observed
	for _, o := range found {
		stopped, err := x.stopDocker(ctx, o)
		if err != nil {
			return "", o, err
		}
		if last.DockerID == "" || last.State == "created" { // the newest that has run, not one that it has replaced
			last = stopped
		}
		if x.order.Spec.KeepLog {
			x.agent.followers.drain(ctx, o.DockerID, drainTimeout)
		}
	}
	return last.State, last, nil
}

// stopDocker ends the process in a Docker container, also in a paused one.
func (x *execution) stopDocker(ctx context.Context, o wire.Observed) (wire.Observed, error) {
	if o.State == "exited" || o.State == "created" || o.State == "dead" {
		return o, nil
	}
	x.line("task", "info", "Stopping ...")
	x.step("Stopping the app", -1)
	if o.State == "paused" {
		if err := x.engine.Unpause(ctx, o.DockerID); err != nil {
			return o, err
		}
	}
	x.agent.watch.want(o.DockerID)
	if err := x.engine.Stop(ctx, o.DockerID, stopGrace); err != nil {
		return o, err
	}
	x.line("task", "info", "Stopping succeeded")
	o, err := x.engine.Inspect(ctx, o.DockerID)
	if err == nil {
		x.detail("The process terminated with exit code %d.", o.ExitCode)
	}
	return o, err
}

func (x *execution) pause(ctx context.Context) (string, wire.Observed, error) {
	return x.change(ctx, "Pausing", "running", x.engine.Pause)
}

func (x *execution) unpause(ctx context.Context) (string, wire.Observed, error) {
	return x.change(ctx, "Unpausing", "paused", x.engine.Unpause)
}

// change acts on the Docker container if it is in state from, and otherwise only inspects it.
func (x *execution) change(ctx context.Context, name, from string,
	do func(context.Context, string) error) (string, wire.Observed, error) {
	found, err := x.engine.Find(ctx, x.order.Container)
	if err != nil {
		return "", wire.Observed{}, err
	}
	if len(found) == 0 {
		return "", wire.Observed{}, errors.New("the Docker container no longer exists on its Docker host; start the " +
			"app again")
	}
	o := found[0]
	if o.State != from {
		return o.State, o, nil
	}
	x.line("task", "info", name+" ...")
	if err := do(ctx, o.DockerID); err != nil {
		return "", o, err
	}
	x.line("task", "info", name+" succeeded")
	o, err = x.engine.Inspect(ctx, o.DockerID)
	return o.State, o, err
}

// delete removes the container from this host, with the volumes that nothing else in the project uses.
func (x *execution) delete(ctx context.Context) (string, wire.Observed, error) {
	state, o, err := x.removeAll(ctx, x.order.Spec.KeepLog)
	if err != nil {
		return state, o, err
	}
	for _, v := range x.order.Spec.Volumes {
		if v.Evict {
			if err := x.evict(ctx, v.Name); err != nil {
				return "", o, err
			}
		}
		err := x.engine.RemoveVolume(ctx, x.order.Spec.Project, v.Name)
		switch {
		case errors.Is(err, engine.ErrInUse):
			x.agent.logger.Warn("a volume is in use and was not removed with its last container", "project",
				x.order.Spec.Project, "volume", v.Name)
		case err != nil:
			return "", o, err
		}
	}
	return state, o, nil
}

// move leaves the container to another host.
func (x *execution) move(ctx context.Context) (string, wire.Observed, error) {
	return x.removeAll(ctx, true)
}
