package timeline

import (
	"context"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Reads batches the events of reads and denials.
type Reads interface {
	// Note returns false if it has no space for the event.
	Note(state.Event) bool
}

// NoteRead records that data is being handed out, without waiting for a leader. Repeats within an hour are combined. If
// too many events are waiting, it commits this one itself, and after an error the data must not be sent.
func (t *Timeline) NoteRead(a auth.Actor, e state.Event) error {
	if t.cfg.Reads == nil || t.cfg.Reads.Note(WithAddress(e, a)) {
		return nil
	}
	return t.RecordRead(context.Background(), a, e)
}

// NoteAppRead is NoteRead for an app, whose event is dropped if too many are waiting: it must not flood the log.
func (t *Timeline) NoteAppRead(e state.Event) {
	if t.cfg.Reads != nil {
		t.cfg.Reads.Note(e)
	}
}

// RecordRead is RecordReading for an event whose repeats within an hour are combined.
func (t *Timeline) RecordRead(ctx context.Context, a auth.Actor, e state.Event) error {
	var level state.FeatureLevel
	var repeated bool
	addressed := WithAddress(e, a)
	err := t.store.View(func(tx *state.Tx) (err error) {
		level = tx.FeatureLevel()
		repeated, err = tx.RepeatsRead(&addressed)
		return err
	})
	if err != nil || repeated {
		return err
	}
	c, err := state.RecordReads(level, addressed)
	if err != nil {
		return err
	}
	return t.commitReading(ctx, &e, c)
}

// IsDenial reports whether an error may mean that access was denied. A hidden object appears not to exist.
func IsDenial(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.Forbidden || code == fault.NotFound
}

// NoteDenial records that the actor was denied what e describes. The event is classified, so it reveals no hidden
// object to the actor. Visitors without an account cause none, because anyone could flood the timeline.
func (t *Timeline) NoteDenial(a auth.Actor, e state.Event) {
	if t.cfg.Reads == nil || a.App != "" || a.User.Name == "" {
		return
	}
	e.DescriptionMsg = msg.New("access denied: %s", e.DescriptionMsg)
	e.Name, e.Description = e.Name+"_denied", e.DescriptionMsg.String()
	e.Status, e.Classified = state.EventFailed, true
	t.cfg.Reads.Note(WithAddress(e, a))
}
