package dispatch

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// actionFailed is how the line begins that tells of the end of an action, an agent's as well as the leader's.
const actionFailed = "Action failed: "

// storeReports makes reports part of the state, in order, and acknowledges each.
func (s *orderStream) storeReports(ctx context.Context, reports <-chan *wire.Report) {
	for {
		select {
		case r := <-reports:
			if _, err := s.store(ctx, r); err != nil {
				if ctx.Err() == nil { // otherwise the session or the leadership has ended, and the agent resends it
					s.d.logger.Warn("cannot store a report", "node", s.node, "error", err)
				}
				return
			}
			if r.Done {
				s.d.progress.clear(r.Container)
			}
			if s.write(&wire.Ack{Seq: r.Seq}) != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// store makes a report part of the state, and tells whether an observation was news. A start that has failed for
// reasons of the host isn't done: another host is to try it.
func (s *orderStream) store(ctx context.Context, r *wire.Report) (news bool, err error) {
	c := s.command(r)
	if retried, err := s.retryDeletion(c); err != nil || retried {
		return false, err
	}
	if r.Done && r.HostFault && s.lead.failures.mayRetry(r.Container, r.Generation, s.node) {
		c.Done = false
		c.Lines = slices.DeleteFunc(c.Lines, func(line state.LogEntry) bool {
			return strings.HasPrefix(line.Text, actionFailed)
		})
	}
	if r.Generation == 0 {
		if news, err := s.isNews(c); err != nil || !news {
			return false, err
		}
	}
	if err := s.storeRecreated(ctx, r); err != nil {
		return false, fmt.Errorf("storing recreated volumes: %w", err)
	}
	if err := s.storeMissing(ctx, r); err != nil {
		return false, fmt.Errorf("storing missing volumes: %w", err)
	}
	action := s.ordered(r.Container)
	if _, err := s.d.node.Propose(ctx, c); err != nil {
		return false, fmt.Errorf("storing a report: %w", err)
	}
	if r.Done && action != "" {
		s.d.counts.end(action, resultOf(r, c))
	}
	switch {
	case r.NeedsImage || r.NeedsBundles:
		return true, s.noteMissing(r)
	case r.Done && r.HostFault:
		s.lead.failures.add(r.Container, r.Generation, s.node, msg.Stored(lastError(c.Lines), c.ReasonMsg))
		s.d.wake()
	case r.Done && c.State == state.Running:
		s.lead.failures.endStreak(s.node)
	}
	return true, nil
}

// resultOf tells how an action has ended, as the metrics name it.
func resultOf(r *wire.Report, c *state.ContainerReported) string {
	switch {
	case r.HostFault && !c.Done:
		return "host"
	case r.HostFault || c.State == state.Failed:
		return "failed"
	}
	return "done"
}

// command is what a report is in the Raft log.
func (s *orderStream) command(r *wire.Report) *state.ContainerReported {
	o, now := r.Observed, time.Now().UTC()
	c := &state.ContainerReported{
		Container:   r.Container,
		Node:        s.node,
		Generation:  r.Generation,
		Seq:         r.Seq,
		Done:        r.Done,
		State:       state.State(r.State),
		DockerID:    o.DockerID,
		ImageID:     o.ImageID,
		IP:          o.IP,
		HostPort:    o.HostPort,
		ExitCode:    o.ExitCode,
		StartedAt:   o.StartedAt.UTC(),
		Interrupted: o.Interrupted,
		Time:        now,
		Began:       now,
		Silent:      o.Silent,
		ReasonMsg:   r.FailureMsg,
		Kept:        r.Kept && s.d.hasLevel(1),
	}
	if o.ImageDigest != "" && s.d.hasLevel(3) {
		c.ImageDigest = o.ImageDigest
	}
	if r.ImageVolumes != nil && s.d.hasLevel(state.ReleaseA3110a68) {
		c.ImageVolumes = &state.ImageVolumes{Paths: r.ImageVolumes.Paths}
	}
	if o.OutOfMemory != nil && s.d.hasLevel(3) {
		c.OutOfMemory = &state.OutOfMemory{Limit: o.OutOfMemory.Limit, Peak: o.OutOfMemory.Peak}
	}
	if m := o.LikelyOutOfMemory; m != nil && s.d.hasLevel(state.Level7) {
		c.OutOfMemory = &state.OutOfMemory{Limit: m.Limit, Peak: m.Peak, Likely: true}
	}
	if o.Closed != nil && c.State == state.Running && s.d.hasLevel(state.ReleaseA3110a68) {
		p := o.Closed
		c.Closed = &state.ClosedPort{Port: p.Port, Listening: p.Listening, Overdue: p.Overdue, Open: p.Open,
			Status: p.Status, Unknown: p.Unknown && s.d.hasLevel(state.Level7)}
	}
	s.d.addFindings(c, o.Findings)
	if o.Suspended != nil && s.d.hasLevel(state.ReleaseA3110a68) {
		c.Suspension = state.Suspension{IdleSince: now.Add(-max(0, o.Suspended.Idle)), Memory: o.Suspended.Memory}
	}
	if !o.StartedAt.IsZero() && o.StartedAt.Before(now) {
		c.Began = c.StartedAt
	}
	for _, line := range r.Lines {
		c.Lines = append(c.Lines, state.LogEntry{
			Time:    line.Time.UTC(),
			Level:   state.Level(line.Level),
			Process: state.Process(line.Process),
			Text:    line.Text,
		})
	}
	return c
}

// hasLevel tells whether the cluster has reached a feature level.
func (d *Dispatcher) hasLevel(level state.FeatureLevel) (reached bool) {
	d.store.View(func(tx *state.Tx) error {
		reached = tx.FeatureLevel() >= level
		return nil
	})
	return reached
}

// isNews tells whether an observation says something that the state doesn't.
func (s *orderStream) isNews(r *state.ContainerReported) (news bool, err error) {
	err = s.d.store.View(func(tx *state.Tx) error {
		c, ok, err := tx.Instance(r.Container)
		// A start that was stopped early leaves a Docker container that has never run. It counts as exited.
		neverRan := c.Status.State == state.Exited && r.State == state.Created
		news = ok && c.Node == s.node && c.News(r) && !neverRan
		return err
	})
	return news, err
}

// lastError is what Docker said last.
func lastError(lines []state.LogEntry) (text string) {
	for _, line := range lines {
		if line.Process == state.ProcessDocker && line.Level == state.Severe {
			text = line.Text
		}
	}
	return text
}

// handleProgress keeps the progress if the container is this node's and it belongs to its current action.
func (s *orderStream) handleProgress(p *wire.Progress) {
	s.d.store.View(func(tx *state.Tx) error {
		c, ok, err := tx.Instance(p.Container)
		if err == nil && ok && c.Node == s.node && c.Status.Generation == p.Generation && c.Status.Pending() {
			s.d.setProgress(&c, msg.Stored(p.Text, p.TextMsg), p.Percent)
		}
		return err
	})
}
