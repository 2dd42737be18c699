// Package liveconfig overlays a manager's startup configuration with the site settings in the state.
//
// Invariants:
//   - Current reflects every settings change that this manager has applied.
//   - A returned configuration is never modified. If the state cannot be read, the previous one stays in effect.
package liveconfig

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

const (
	// settingsRetry is the wait before settings are used again that could not be.
	settingsRetry = 2 * time.Second
	// settled is how long after a change all managers use it, and have said so.
	settled = 5 * time.Second
)

// Options describes how a configuration of type C is derived.
type Options[C any] struct {
	Store   *state.Store
	Initial *C
	// With applies site settings by name, and explains each one that it rejects. If nil, Initial never changes.
	With func(values map[string]string) (config C, mistakes map[string]msg.Text)
	// Hashes returns the hashes of the settings that must be equal on all managers.
	Hashes func(*C) map[string]uint32
	Logger *slog.Logger
}

// Config is a configuration that follows the state. It is safe for concurrent use.
type Config[C any] struct {
	opts    Options[C]
	changed <-chan struct{} // holds a value while config is stale

	mu       sync.RWMutex
	config   *C
	index    uint64 // config reflects at least this AppliedIndex
	mistakes map[string]msg.Text
	since    time.Time // when the hashes last changed
}

// New must be called before the first command is applied to the store.
func New[C any](opts Options[C]) *Config[C] {
	changed, _ := opts.Store.Watch(state.TopicSettings) // lives as long as the store
	return &Config[C]{opts: opts, changed: changed, config: opts.Initial}
}

// Current returns the current configuration. Call it for each use.
func (c *Config[C]) Current() *C {
	c.mu.RLock()
	// The watch fires only after AppliedIndex has advanced, which is too late for callers that cache by that index.
	config, current := c.config, len(c.changed) == 0 && c.opts.Store.UntouchedSince(c.index, state.TopicSettings)
	c.mu.RUnlock()
	if current {
		return config
	}
	config, _ = c.reload()
	return config
}

// reload reads the site's settings from the state. Where that fails the earlier ones go on.
func (c *Config[C]) reload() (*C, map[string]msg.Text) {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.changed:
	default:
	}
	c.index = c.opts.Store.AppliedIndex()
	if c.opts.With == nil {
		return c.config, nil
	}
	values := make(map[string]string)
	err := c.opts.Store.View(func(tx *state.Tx) error {
		list, err := tx.Settings()
		for _, one := range list {
			values[one.Name] = one.Value
		}
		return err
	})
	if err != nil {
		c.opts.Logger.Error("cannot read the site settings", "error", err)
		return c.config, c.mistakes
	}
	next, mistakes := c.opts.With(values)
	if !maps.Equal(c.opts.Hashes(&next), c.opts.Hashes(c.config)) {
		c.since = time.Now()
	}
	c.config, c.mistakes = &next, mistakes
	return c.config, mistakes
}

// Hashes are for comparing this manager's settings with those of others; nil while others may not have heard of
// a change.
func (c *Config[C]) Hashes() map[string]uint32 {
	config := c.Current()
	c.mu.RLock()
	defer c.mu.RUnlock()
	if time.Since(c.since) < settled {
		return nil
	}
	return c.opts.Hashes(config)
}

// Watch calls use with the settings of now, and after each change of the site's, until ctx ends. Where use fails
// it is called again.
func (c *Config[C]) Watch(ctx context.Context, use func(config *C, mistakes map[string]msg.Text) error) {
	changed, stop := c.opts.Store.Watch(state.TopicSettings)
	defer stop()
	for {
		var retry <-chan time.Time
		if err := use(c.reload()); err != nil && ctx.Err() == nil {
			c.opts.Logger.Warn("cannot apply the site settings; retrying", "error", err)
			retry = time.After(settingsRetry)
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
			return
		}
	}
}
