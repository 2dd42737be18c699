package notices

import (
	"context"
	"maps"
	"time"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/site"
)

// watch compares what administrators should look at with what they were given notice of.
type watch struct {
	*Sender
	since map[string]time.Time // when concerns were first found that nobody was told of, by their keys
	gone  map[string]time.Time // when known ones were first missed
}

// look gives notice of concerns that last, and of those that are over.
func (w *watch) look(ctx context.Context) (again time.Duration, err error) {
	found, err := w.cfg.Concerns(ctx)
	if err != nil {
		return 0, err
	}
	found = append(found, w.troubles()...)
	var known []state.Concern
	err = w.cfg.Node.Store().View(func(tx *state.Tx) (err error) {
		if tx.FeatureLevel() >= state.Release090 {
			known, err = tx.Concerns()
			return err
		}
		found = nil // not all managers know of notices yet
		return nil
	})
	if err != nil {
		return 0, err
	}
	c := w.compare(found, known, time.Now().UTC().Round(0))
	if len(c.Found)+len(c.Over) > 0 {
		_, err = w.cfg.Node.Propose(ctx, c)
	}
	return w.cfg.Pace.Look, err
}

func (w *watch) compare(found []site.Concern, known []state.Concern, now time.Time) *state.ConcernsChanged {
	c := &state.ConcernsChanged{At: now}
	told, there := make(map[string]bool), make(map[string]bool)
	for _, one := range known {
		told[one.Key] = true
	}
	for _, one := range found {
		key := human.Truncate(one.Key, state.MaxConcernKey)
		there[key] = true
		since := first(w.since, key, now)
		if !told[key] && now.Sub(since) >= one.Patience && len(c.Found) < state.MaxConcerns {
			text := msg.Truncate(one.Text, state.MaxConcernText)
			c.Found = append(c.Found, state.Concern{Key: key, Text: text.String(), TextMsg: text, Since: now})
		}
	}
	for _, one := range known {
		if !there[one.Key] && now.Sub(first(w.gone, one.Key, now)) >= w.cfg.Pace.Over {
			c.Over = append(c.Over, one.Key)
		}
	}
	maps.DeleteFunc(w.since, func(key string, _ time.Time) bool { return !there[key] || told[key] })
	maps.DeleteFunc(w.gone, func(key string, _ time.Time) bool { return there[key] || !told[key] })
	return c
}

// first notes when a key was first seen, and returns that.
func first(times map[string]time.Time, key string, now time.Time) time.Time {
	if _, known := times[key]; !known {
		times[key] = now
	}
	return times[key]
}
