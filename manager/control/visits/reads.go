package visits

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/state"
	"kiosc/cluster/store"
	"kiosc/manager/control/recorder"
)

// These bound what is remembered, about 500 bytes each. Denials have their own limits, so they displace no reads.
const (
	maxReads, maxReadsOfUser     = 20_000, 2_000
	maxDenials, maxDenialsOfUser = 5_000, 2 * state.MaxDenials
)

// Reads batches the events of downloads and of denied requests. It is safe for concurrent use.
type Reads struct {
	node            Proposer
	store           *state.Store
	logger          *slog.Logger
	granted, denied *recorder.Recorder[read]
}

// read has an encoded event without its ID and time. The owner is its user or, if an app has read, its project.
type read struct{ owner, event string }

// NewReads creates a Reads that reports to node.
func NewReads(node Proposer, store *state.Store, logger *slog.Logger) *Reads {
	r := &Reads{node: node, store: store, logger: logger}
	newRecorder := func(of string, limit, limitOfUser int) *recorder.Recorder[read] {
		return recorder.New(recorder.Config[read]{
			Of:       of,
			Max:      limit,
			Owner:    func(key read) string { return key.owner },
			MaxOwned: limitOfUser,
			Every:    reportEvery,
			Report:   r.report,
			Batch:    state.MaxReads,
			Logger:   logger,
		})
	}
	r.granted = newRecorder("downloads", maxReads, maxReadsOfUser)
	r.denied = newRecorder("denied requests", maxDenials, maxDenialsOfUser)
	return r
}

// Note queues an event, whose ID and time it ignores. It returns false if there is no space for it.
func (r *Reads) Note(e state.Event) bool {
	e.ID, e.Time = "", time.Time{}
	raw, err := store.Marshal(e)
	if err != nil {
		r.logger.Error("encoding an event failed", "event", e.Name, "error", err)
		return false
	}
	key := read{owner: cmp.Or(e.User, e.Project), event: string(raw)}
	if e.Status == state.EventFailed {
		return r.denied.Note(key, "")
	}
	return r.granted.Note(key, "")
}

func (r *Reads) report(ctx context.Context, batch []recorder.Span[read]) error {
	level, err := r.store.FeatureLevel()
	if err != nil {
		return err
	}
	var events []state.Event
	for _, s := range batch {
		if s.Repeated && level < state.Level7 {
			continue // the state would not combine it
		}
		var e state.Event
		if err := store.Unmarshal([]byte(s.Key.event), &e); err != nil {
			return fmt.Errorf("decoding an event: %w", err)
		}
		e.ID, e.Time = uuid.NewString(), s.First
		events = append(events, e)
	}
	if len(events) == 0 {
		return nil
	}
	c, err := state.RecordReads(level, events...)
	if err == nil {
		_, err = r.node.Propose(ctx, c)
	}
	return err
}

// Run reports what was noted until ctx ends, and then the rest.
func (r *Reads) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { _ = r.denied.Run(ctx) })
	return r.granted.Run(ctx)
}
