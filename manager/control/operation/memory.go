package operation

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/state"
)

// maxRemembered limits the finished operations in memory.
const maxRemembered = 32

// memory holds the operations without a record: those of RunHere, and all below feature level 7. Only their effects
// and events go through Raft.
type memory struct {
	node *consensus.Node

	mu       sync.Mutex
	all      map[string]state.Operation
	owned    map[string]bool // run by the goroutine that called RunHere
	reported map[string]bool // owned, and possibly shown to someone
	finished []string        // oldest first
	change   chan struct{}   // closed and replaced after each change
}

func newMemory(node *consensus.Node) *memory {
	return &memory{
		node:     node,
		all:      make(map[string]state.Operation),
		owned:    make(map[string]bool),
		reported: make(map[string]bool),
		change:   make(chan struct{}),
	}
}

// changed is closed at the next change.
func (m *memory) changed() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.change
}

// put needs the lock.
func (m *memory) put(op state.Operation) {
	op.Manager = m.node.ID()
	m.all[op.ID] = op
	close(m.change)
	m.change = make(chan struct{})
}

func (m *memory) get(id string) (state.Operation, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	op, ok := m.all[id]
	return op, ok && !op.Expired(time.Now())
}

// report returns one operation, or all if only is empty. Their outcomes are remembered, because the caller may wait.
func (m *memory) report(only string) (list []state.Operation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, op := range m.all {
		if only != "" && id != only {
			continue
		}
		if list = append(list, op); m.owned[id] {
			m.reported[id] = true
		}
	}
	return list
}

// unowned returns the active operations that the executor must run.
func (m *memory) unowned() []state.Operation {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(m.all)), func(op state.Operation) bool {
		return !op.Active() || m.owned[op.ID]
	})
}

func (m *memory) addOwned(op state.Operation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.owned[op.ID] = true
	m.put(op)
}

// remove forgets an owned operation, unless someone may want to look it up: it did not succeed, or was reported.
func (m *memory) remove(id string) state.Operation {
	m.mu.Lock()
	defer m.mu.Unlock()
	op := m.all[id]
	if op.Err() != nil || m.reported[id] && !op.Active() {
		m.remember(id)
	} else {
		delete(m.all, id)
	}
	delete(m.owned, id)
	delete(m.reported, id)
	return op
}

// remember needs the lock.
func (m *memory) remember(id string) {
	if m.finished = append(m.finished, id); len(m.finished) > maxRemembered {
		delete(m.all, m.finished[0])
		m.finished = m.finished[1:]
	}
}

func (m *memory) request(ctx context.Context, c *state.OperationRequested) (state.Operation, error) {
	op := c.Operation
	m.mu.Lock()
	holder, err := c.Admit(slices.DeleteFunc(slices.Collect(maps.Values(m.all)), func(op state.Operation) bool {
		return !op.Active()
	}))
	if holder == nil && err == nil {
		m.owned[op.ID] = true // it must not run before it is in the timeline
		m.put(op)
	}
	m.mu.Unlock()
	if holder != nil {
		return *holder, nil
	} else if err != nil {
		return op, err
	}
	if e := op.Announcement(); e != nil {
		_, err = m.node.Propose(ctx, &state.Recorded{Event: *e})
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.owned, op.ID)
	delete(m.reported, op.ID)
	op = m.all[op.ID]
	if m.put(op); err != nil {
		delete(m.all, op.ID)
	}
	return op, err
}

func (m *memory) cancel(c *state.OperationCancelRequested) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	op, ok := m.all[c.ID]
	if !ok {
		return state.ErrNoOperation
	}
	err := c.Mark(&op)
	m.put(op)
	return err
}

// finish commits the effect and the event together. A cancellation that arrives meanwhile is too late.
func (m *memory) finish(ctx context.Context, c *state.OperationFinished, effect state.Command) (value any, err error) {
	op, ok := m.get(c.ID)
	if !ok {
		return nil, state.ErrNoOperation
	}
	event, err := c.Conclude(&op)
	switch {
	case err != nil:
	case event != nil && effect != nil:
		effect, err = state.Record(*event, effect)
	case event != nil:
		effect = &state.Recorded{Event: *event}
	}
	if err == nil && effect != nil {
		value, err = m.node.Propose(ctx, effect)
	}
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.put(op); !m.owned[op.ID] {
		m.remember(op.ID)
	}
	return value, nil
}
