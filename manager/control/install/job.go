package install

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"kiosc/cluster/egress"
	"kiosc/cluster/environment"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/control/operation"
)

// storeTimeout is the time for storing the result, beyond the command's own limit.
const storeTimeout = time.Hour

// errCommand marks the failures that another host would have too.
var errCommand = errors.New("the install command has failed")

// install runs the command, and finishes the operation with the bundle.
func (i *Installer) install(ctx context.Context, op *run, r *request) error {
	settings := i.cfg.Settings()
	job, err := i.describe(r, &settings)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, job.Timeout+storeTimeout)
	defer cancel()
	if job.Egress, err = i.policy(ctx, r); err != nil {
		return err
	}
	report := func(step msg.Text) {
		op.Report(operation.Progress{Step: step})
		r.progress(step, -1)
	}
	log := i.openLog(ctx, r.in, settings.mask())
	defer log.close()
	log.note("Installing dependencies ...")
	report("Installing dependencies")
	began := time.Now()
	var b state.Bundle
	var notes []environment.Note
	var result transfer.InstallResult
	var opened [transfer.InstallFiles + 1]atomic.Bool
	stream := func(ctx context.Context, s *transfer.Stream) error {
		var kind [1]byte
		switch _, err := io.ReadFull(s, kind[:]); {
		case err != nil:
			return err
		case kind[0] == transfer.InstallOutput && !opened[kind[0]].Swap(true):
			if _, err = s.Write(r.lock); err == nil {
				err = s.CloseWrite()
			}
			return cmp.Or(err, log.read(s))
		case kind[0] == transfer.InstallFiles && !opened[kind[0]].Swap(true):
			report("Storing the dependencies")
			b, notes, err = i.store(ctx, r, s, min(MaxSize, job.MaxDisk), &settings)
			return err
		}
		return errors.New("the agent has opened an unexpected stream")
	}
	call := transfer.Call{Job: job, Result: &result, Stream: stream}
	if r.builds {
		call.Job = transfer.BuildEnvironment{Install: job}
	}
	switch err = i.cfg.Hosts.Run(ctx, r.node, call); {
	case r.builds && errors.Is(err, transfer.ErrUnsupported):
		return errCannotBuild(&r.host)
	case err != nil:
	case result != transfer.InstallResult{}:
		return failureOf(r, &job, result, &settings, log)
	case b.ID == "":
		err = errors.New("the agent has sent no files")
	default:
		_, err = op.Finish(operation.Outcome[struct{}]{Effect: &state.BundleStored{Bundle: b}})
	}
	if err != nil {
		return msg.Error(msg.New("The dependencies could not be installed: %s", sentence(err)), err)
	}
	for _, note := range notes {
		log.warn(note.Text().String())
	}
	log.note("Installed " + human.Bytes(b.Size()) + " of dependencies in " + human.Took(time.Since(began)) + ".")
	return nil
}

// policy returns the project's egress policy, once the node is known to enforce it.
func (i *Installer) policy(ctx context.Context, r *request) (p egress.Policy, err error) {
	read := func(tx *state.Tx) (err error) {
		p, err = tx.EgressOf(r.in.Project)
		return err
	}
	if err := i.cfg.Node.Store().View(read); err != nil || !p.Restricted {
		return p, err
	}
	if i.cfg.AwaitEnforcement == nil {
		return p, errors.New("no Docker host is known to enforce egress policies")
	}
	if err = i.cfg.AwaitEnforcement(ctx, r.node); err == nil {
		err = i.cfg.Node.Store().View(read) // it may have changed during the wait
	}
	return p, err
}

func sentence(err error) msg.Text {
	if refused, ok := errors.AsType[*fault.Error](err); ok {
		return refused.Sentence()
	}
	return msg.New("%s.", err)
}

func (i *Installer) describe(r *request, s *Settings) (job transfer.Install, err error) {
	if err := s.checkCommand(r.in.Spec.InstallCommand); err != nil {
		return job, err
	}
	var layerLimit int64
	err = i.cfg.Node.Store().View(func(tx *state.Tx) (err error) {
		layerLimit, err = tx.LayerLimit(r.in)
		return errors.Join(err, tx.CheckBundleRoom(r.in.Project, r.id, nil))
	})
	return transfer.Install{
		Image: transfer.Image{
			Project: r.in.Project,
			Name:    r.image.Name,
			Exact:   &wire.ExactImage{ID: r.image.ID, Digest: r.image.Digest, Pinned: true},
		},
		Command:  r.in.Spec.InstallCommand,
		LockFile: r.lockName(),
		Limits: wire.Spec{
			Env:            s.environment(),
			LimitMilliCPUs: r.in.Limits().MilliCPUs,
			LimitMemory:    r.in.Limits().MemoryBytes,
			NoFileSoft:     s.NoFileSoft,
			NoFileHard:     s.NoFileHard,
			MaxProcesses:   s.MaxProcesses,
			Capabilities:   s.Capabilities,
		},
		Mirrors: s.addresses(),
		Proxy:   s.Proxy,
		NoProxy: s.NoProxy,
		CA:      s.CA,
		Timeout: cmp.Or(s.Timeout, DefaultTimeout),
		MaxDisk: min(MaxDisk, cmp.Or(layerLimit, MaxDisk)),
	}, err
}

// failureOf prefers a limit that was reached to the builder's explanation, which is then only a consequence.
// It logs the detail of that explanation.
func failureOf(r *request, job *transfer.Install, result transfer.InstallResult, s *Settings, log *liveLog) error {
	if !r.builds || result.TimedOut || result.TooLarge || result.OutOfMemory || result.LikelyOutOfMemory {
		return msg.Error(explain(job, result), errCommand)
	}
	failure, ok := environment.ReadFailure(result.Failure, s.mask())
	for line := range strings.Lines(failure.Detail) {
		log.output(strings.TrimSuffix(line, "\n"))
	}
	switch {
	case !ok:
		return msg.Error(msg.New("The environment could not be built: the builder exited with code %d. Check its "+
			"output in the log, correct the dependency files, and deploy again.", result.ExitCode), errCommand)
	case failure.Transient():
		return msg.Error(failure.Text(), errCommand)
	default:
		return msg.Error(failure.Text(), errCommand, errRecurs)
	}
}

func explain(job *transfer.Install, r transfer.InstallResult) msg.Text {
	switch {
	case r.TimedOut:
		return msg.New("The installation of the dependencies was stopped after %s. Remove packages, or ask an "+
			"administrator to raise the time limit.", msg.Duration(job.Timeout))
	case r.TooLarge:
		return msg.New("The installation of the dependencies exceeded its disk limit of %s. Remove packages, or check "+
			"the app's writable layer size limit.", msg.Bytes(job.MaxDisk))
	case r.OutOfMemory || r.LikelyOutOfMemory:
		var text msg.Text = "The installation of the dependencies ran out of memory. Raise the app's memory limit."
		if r.LikelyOutOfMemory {
			text = "The installation of the dependencies was killed (exit code 137), probably because it ran out of " +
				"memory. Raise the app's memory limit."
		}
		return msg.Join(" ", text, wire.OutOfMemory{Limit: job.Limits.LimitMemory, Peak: r.PeakMemory}.Usage())
	}
	return msg.New("The dependencies could not be installed: the install command exited with code %d. Check its "+
		"output in the log, correct the lock file, and deploy again.", r.ExitCode)
}
