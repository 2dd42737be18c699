package volumetransfer

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
)

const (
	// stopTimeout limits the wait for the apps to stop, which includes sending their logs.
	stopTimeout = 3 * time.Minute
	pollEvery   = time.Second
)

// retries are long enough for the attempts to outlast the restart of an agent.
var retries = backoff.Policy{First: 2 * time.Second, Max: 12 * time.Second}

// attempts limits how often a phase is tried. The apps are down while switching, and a half-replaced volume is useless.
var attempts = map[state.TransferPhase]int{
	state.TransferCopying:   4,
	state.TransferSwitching: 2,
	state.TransferReplacing: 8,
}

// execution runs one transfer.
type execution struct {
	Config
	t        state.VolumeTransfer // as it was when the execution began
	cancel   context.CancelFunc
	progress progress
}

// run returns when the transfer has ended or ctx is canceled.
func (e *execution) run(ctx context.Context) {
	var reporting sync.WaitGroup
	defer reporting.Wait()
	defer e.cancel()
	reporting.Go(func() { e.report(ctx) })
	failures := make(map[state.TransferPhase]int)
	for ctx.Err() == nil {
		var t state.VolumeTransfer
		err := e.Store.View(func(tx *state.Tx) (err error) {
			t, _, err = tx.VolumeTransfer(e.t.ID)
			return err
		})
		if err == nil && !t.Active() {
			return
		}
		if err == nil {
			err = e.step(ctx, t.Phase)
		}
		if err == nil || ctx.Err() != nil {
			continue
		}
		failures[t.Phase]++
		e.Logger.Warn("a volume transfer failed", "transfer", t.ID, "phase", t.Phase, "attempt", failures[t.Phase],
			"error", err)
		reason := e.reasonOf(err)
		if fault.CodeOf(err) == fault.Conflict || failures[t.Phase] >= attempts[t.Phase] {
			_, err = e.Node.Propose(ctx, &state.VolumeTransferFailed{ID: t.ID, Reason: reason, At: time.Now().UTC()})
			if err == nil {
				return
			}
		}
		e.progress.begin(msg.New("%s Retrying.", reason))
		_ = backoff.Sleep(ctx, retries.Delay(failures[t.Phase]))
	}
}

func (e *execution) reasonOf(err error) msg.Text {
	if refused, ok := errors.AsType[*fault.Error](err); ok {
		return refused.Sentence()
	}
	host := e.Store.NodeName(e.t.To)
	if failed, ok := errors.AsType[*transfer.PipeError](err); ok {
		host = e.Store.NodeName(failed.Node)
	}
	if strings.Contains(err.Error(), "no space left on device") { // Docker reports it only as text
		return msg.New("The disk of the Docker host %s is full. Free disk space there, and try again.", host)
	}
	return msg.New("Error on the Docker host %s: %s.", host, msg.OfError(err))
}

func (e *execution) step(ctx context.Context, phase state.TransferPhase) error {
	switch phase {
	case state.TransferCopying:
		if err := e.prepare(ctx); err != nil {
			return err
		}
		return e.advance(ctx, state.TransferSwitching)
	case state.TransferSwitching:
		return e.switchOver(ctx)
	}
	if err := e.applyStaging(ctx); err != nil {
		return err
	}
	return e.advance(ctx, state.TransferDone)
}

func (e *execution) advance(ctx context.Context, to state.TransferPhase) error {
	advanced, err := e.Node.Propose(ctx, &state.VolumeTransferAdvanced{ID: e.t.ID, Phase: to, At: time.Now().UTC()})
	if err == nil && advanced != true {
		err = msg.Error("an app is still using the volume")
	}
	return err
}

// prepare does everything that is possible while the apps run.
func (e *execution) prepare(ctx context.Context) error {
	if err := e.provideImages(ctx); err != nil {
		return err
	}
	if err := e.fill(ctx); err != nil {
		return err
	}
	// An older inventory that arrived after the commit would mark the volumes as lost.
	if err := e.Hosts.AwaitVolumes(ctx, e.t.To, e.t.Refs()); err != nil {
		return err
	}
	waited, err := e.awaitVisitors(ctx)
	if err == nil && waited {
		err = e.fill(ctx) // so that the last pass stays short
	}
	if err != nil {
		return err
	}
	return e.provideImages(ctx) // for the apps that have started or changed meanwhile
}

func (e *execution) affected() (list []state.Instance, err error) {
	err = e.Store.View(func(tx *state.Tx) (err error) {
		list, err = tx.InstancesAffectedBy(&e.t)
		return err
	})
	return list, err
}

// provideImages keeps a move from stopping an app that could not start on the target.
func (e *execution) provideImages(ctx context.Context) error {
	if e.t.Kind != state.TransferMove {
		return nil
	}
	affected, err := e.affected()
	for _, in := range affected {
		if err == nil && in.Status.State == state.Running {
			err = e.Hosts.Provide(ctx, e.t.To, &in, func(step msg.Text, _ int) { e.progress.begin(step) })
		}
	}
	return err
}

func (e *execution) awaitVisitors(ctx context.Context) (waited bool, err error) {
	for ; e.t.Cause == state.ForDrain && ctx.Err() == nil; waited = true {
		var host state.Node
		affected, err := e.affected()
		err = errors.Join(err, e.Store.View(func(tx *state.Tx) (err error) {
			host, _, err = tx.Node(e.t.From)
			return err
		}))
		if err != nil || !e.Hosts.HasVisitors(&host, affected) {
			return waited, err
		}
		e.progress.begin(state.TransferVisitorsText)
		_ = backoff.Sleep(ctx, pollEvery)
	}
	return waited, ctx.Err()
}

func (e *execution) switchOver(ctx context.Context) error {
	if err := e.Hosts.AwaitVolumes(ctx, e.t.To, e.t.Refs()); err != nil {
		return err
	}
	if err := e.stopApps(ctx); err != nil {
		return err
	}
	if e.t.InPlace() {
		if err := e.saveCurrent(ctx); err != nil {
			return err
		}
		return e.advance(ctx, state.TransferReplacing)
	}
	if e.t.Kind == state.TransferMove {
		if err := e.copyVolumes(ctx, true); err != nil {
			return err
		}
	}
	return e.advance(ctx, state.TransferDone)
}

func (e *execution) stopApps(ctx context.Context) error {
	changed, stop := e.Store.Watch(state.TopicContainers)
	defer stop()
	again := time.NewTicker(5 * pollEvery)
	defer again.Stop()
	timeout := time.After(stopTimeout)
	for {
		var writing bool
		err := e.Store.View(func(tx *state.Tx) (err error) {
			writing, err = tx.HasWriters(&e.t)
			return err
		})
		if err != nil || !writing {
			return err
		}
		e.progress.begin("Stopping the apps.")
		select {
		case <-changed:
		case <-again.C: // a user's action or a returning host may have overtaken the stop
			if err := e.advance(ctx, state.TransferSwitching); err != nil {
				return err
			}
		case <-timeout:
			return fault.New(fault.Conflict, "The apps that use the volume did not stop in time.")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
