package store

import (
	"slices"
	"sync"
)

// watches wakes waiting readers by topic. A wake-up carries nothing: the reader looks at the state again, so that
// missed or merged wake-ups do no harm.
type watches struct {
	mu     sync.Mutex
	topics map[string]map[chan struct{}]struct{}
}

func (w *watches) init() { w.topics = make(map[string]map[chan struct{}]struct{}) }

// Watch returns a channel that gets a value after each change of one of the topics; changes that come while one is
// unread are merged with it. The caller must call stop.
func (s *Store) Watch(topics ...string) (changed <-chan struct{}, stop func()) {
	w := s.NewWatcher()
	w.Set(topics...)
	return w.Changed(), w.Stop
}

// Watcher is a watch whose topics can be replaced.
type Watcher struct {
	all    *watches
	ch     chan struct{}
	topics []string // sorted, and guarded by all.mu
}

// NewWatcher returns a Watcher without topics. The caller must call Stop.
func (s *Store) NewWatcher() *Watcher { return &Watcher{all: &s.watches, ch: make(chan struct{}, 1)} }

// Changed returns the channel that Watch describes.
func (w *Watcher) Changed() <-chan struct{} { return w.ch }

// Set replaces the topics in one step, and reports whether they differ from the former ones.
func (w *Watcher) Set(topics ...string) (differ bool) {
	topics = slices.Sorted(slices.Values(topics))
	w.all.mu.Lock()
	defer w.all.mu.Unlock()
	if slices.Equal(topics, w.topics) {
		return false
	}
	watchers := w.all.topics
	for _, topic := range w.topics {
		if delete(watchers[topic], w.ch); len(watchers[topic]) == 0 {
			delete(watchers, topic)
		}
	}
	for _, topic := range topics {
		if watchers[topic] == nil {
			watchers[topic] = make(map[chan struct{}]struct{})
		}
		watchers[topic][w.ch] = struct{}{}
	}
	w.topics = topics
	return true
}

// Wake signals the watcher as a change would.
func (w *Watcher) Wake() { signal(w.ch) }

// Stop ends the watch.
func (w *Watcher) Stop() { w.Set() }

// Notify wakes the watchers of a topic on this node, for a change that is not stored.
func (s *Store) Notify(topic string) { s.watches.notify(map[string]struct{}{topic: {}}) }

func (w *watches) notify(topics map[string]struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for topic := range topics {
		wake(w.topics[topic])
	}
}

func (w *watches) notifyAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, waiting := range w.topics {
		wake(waiting)
	}
}

func wake(waiting map[chan struct{}]struct{}) {
	for ch := range waiting {
		signal(ch)
	}
}

func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// Touched reports whether the transaction has touched a topic.
func (tx *Tx) Touched(topic string) bool {
	_, ok := tx.touched[topic]
	return ok
}
