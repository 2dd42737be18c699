package operation

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"time"

	"kiosc/cluster/state"
	"kiosc/cluster/store"
)

// Method is the call with which a manager gets another one's progress and the operations in its memory.
const Method = "operations"

const callTimeout = 2 * time.Second

// query selects one operation, or all if ID is empty.
type query struct {
	ID     string
	Cancel *state.OperationCancelRequested `json:",omitempty"`
}

// report has the operations that a manager runs or keeps in memory, by ID.
type report map[string]Status

func (r report) has(id string) bool {
	_, ok := r[id]
	return ok
}

// statusOf adds the reported progress to an operation.
func (r report) statusOf(op state.Operation, inMemory bool) Status {
	s := Status{Operation: op, InMemory: inMemory}
	if live, ok := r[op.ID]; ok && op.Active() {
		s.Progress, s.Result = live.Progress, live.Result
	} else if op.Active() {
		s.Progress = unassigned
	}
	return s
}

// Serve handles Method.
func (e *Executor) Serve(body []byte) ([]byte, error) {
	var q query
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("decoding a query for operations: %w", err)
	}
	if q.Cancel != nil {
		if err := e.cancelHere(q.Cancel); err != nil {
			return nil, err
		}
	}
	encoded, err := store.Marshal(e.report(q.ID)) // JSON would render messages in English
	if err != nil {
		return nil, fmt.Errorf("encoding operations: %w", err)
	}
	return json.Marshal(encoded)
}

func (e *Executor) report(only string) report {
	r := make(report)
	for _, op := range e.memory.report(only) {
		r[op.ID] = r.statusOf(op, true)
	}
	e.mu.Lock()
	running := maps.Clone(e.executions)
	e.mu.Unlock()
	for id, x := range running {
		op, ok, err := e.lookup(id)
		if only != "" && id != only || err != nil || !ok || !op.Active() {
			continue
		}
		if partial := x.partial.Load(); partial != nil {
			op.Result, _ = store.Marshal((*partial)()) // the final result reports an error
		}
		r[id] = Status{Operation: op, Progress: *x.progress.Load(), InMemory: !x.recorded}
	}
	return r
}

func (e *Executor) call(ctx context.Context, manager string, q query) (r report, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var encoded []byte
	if err := e.cfg.Call(ctx, manager, Method, q, &encoded); err != nil {
		return nil, err
	}
	if err := store.Unmarshal(encoded, &r); err != nil {
		return nil, fmt.Errorf("decoding another manager's operations: %w", err)
	}
	return r, nil
}

// ask returns nothing if the manager is unreachable, or too old to know Method.
func (e *Executor) ask(ctx context.Context, manager string, q query) report {
	if manager == e.cfg.Node.ID() {
		return e.report(q.ID)
	}
	if manager == "" || e.cfg.Call == nil {
		return nil
	}
	r, err := e.call(ctx, manager, q)
	if err != nil {
		e.cfg.Logger.Debug("cannot get the operations of a manager", "manager", manager, "error", err)
	}
	return r
}

func (e *Executor) askAll(ctx context.Context, q query) report {
	members, _ := e.cfg.Node.Members() // it fails only while this manager stops
	reports := make([]report, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		if m.ID != e.cfg.Node.ID() {
			asking.Go(func() { reports[i] = e.ask(ctx, m.ID, q) })
		}
	}
	asking.Wait()
	all := e.report(q.ID)
	for _, r := range reports {
		maps.Copy(all, r)
	}
	return all
}
