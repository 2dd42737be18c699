package importer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/service/timeline"
)

// target is where things move in.
type target interface {
	View(f func(tx *state.Tx) error) error
	FileContent(f *state.File) *state.FileContent
	// propose makes a command part of the state. Each may come more than once.
	propose(ctx context.Context, c state.Command) (any, error)
	close() error
}

// cluster is the real one.
type cluster struct {
	timeline *timeline.Timeline
	*state.Store
}

const (
	// patience is for how long a command is tried again while there is no leader, and again the wait between.
	patience = time.Minute
	again    = 500 * time.Millisecond
)

func (c *cluster) propose(ctx context.Context, command state.Command) (any, error) {
	for end := time.Now().Add(patience); ; {
		got, err := timeline.Propose[any](ctx, c.timeline, command)
		if fault.CodeOf(err) != fault.Unavailable || time.Now().After(end) {
			return got, err
		}
		if backoff.Sleep(ctx, again) != nil {
			return nil, err
		}
	}
}

func (*cluster) close() error { return nil }

// trial is a copy of the state that is thrown away.
type trial struct {
	*state.Store
	dir string
}

func newTrial(dir string, of *state.Store) (*trial, error) {
	dir, err := os.MkdirTemp(dir, "import-trial-")
	if err != nil {
		return nil, fmt.Errorf("creating a directory for the dry run: %w", err)
	}
	t := &trial{dir: dir}
	path := filepath.Join(dir, "state.db")
	if err := copyState(path, of); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	if t.Store, err = state.Open(path); err != nil {
		return nil, errors.Join(fmt.Errorf("opening the copy of the state: %w", err), os.RemoveAll(dir))
	}
	return t, nil
}

func copyState(path string, of *state.Store) (err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("copying the state: %w", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	snapshot, err := of.Snapshot()
	if err != nil {
		return err
	}
	if _, err = snapshot.WriteTo(f); err != nil {
		err = fmt.Errorf("copying the state: %w", err)
	}
	return errors.Join(err, snapshot.Close())
}

func (t *trial) propose(_ context.Context, c state.Command) (any, error) {
	results, err := t.Apply([]state.Entry{{Index: t.AppliedIndex() + 1, Command: c}})
	if err != nil {
		return nil, err
	}
	return results[0].Value, results[0].Err
}

func (t *trial) close() error { return errors.Join(t.Store.Close(), os.RemoveAll(t.dir)) }
