package manager

import (
	"context"
	"maps"
	"sync"
	"time"

	"kiosc/cluster/state"
	"kiosc/manager/control/dispatch"
)

const (
	// settingsRetry is the wait before settings are used again that could not be.
	settingsRetry = 2 * time.Second
	// settled is how long after a change all managers use it, and have said so.
	settled = 5 * time.Second
)

// siteSettings are a manager's settings with what administrators have set for the whole site.
type siteSettings struct {
	mu       sync.RWMutex
	changed  <-chan struct{} // has a value when config is out of date
	config   *Config
	mistakes map[string]string // what can't be used of the state's, and why
	since    time.Time         // when settings changed that managers compare
}

// now is the configuration with what administrators have set up to now. It is for each use anew.
func (m *Manager) now() *Config {
	s := &m.settings
	s.mu.RLock()
	config, current := s.config, len(s.changed) == 0
	s.mu.RUnlock()
	if current {
		return config
	}
	config, _ = m.readSettings()
	return config
}

// readSettings reads the site's settings from the state. Where that fails the earlier ones go on.
func (m *Manager) readSettings() (*Config, map[string]string) {
	s := &m.settings
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.changed:
	default:
	}
	if m.cfg.With == nil {
		return s.config, nil
	}
	values := make(map[string]string)
	err := m.store.View(func(tx *state.Tx) error {
		list, err := tx.Settings()
		for _, one := range list {
			values[one.Name] = one.Value
		}
		return err
	})
	if err != nil {
		m.cfg.Logger.Error("the site's settings could not be read", "error", err)
		return s.config, s.mistakes
	}
	next, mistakes := m.cfg.With(values)
	if !maps.Equal(next.Settings, s.config.Settings) {
		s.since = time.Now()
	}
	s.config, s.mistakes = &next, mistakes
	return s.config, mistakes
}

// settingHashes are for comparing this manager's settings with those of others; nil while others may not have heard of
// a change.
func (m *Manager) settingHashes() map[string]uint32 {
	config := m.now()
	m.settings.mu.RLock()
	defer m.settings.mu.RUnlock()
	if time.Since(m.settings.since) < settled {
		return nil
	}
	return config.Settings
}

func (c *Config) dispatchSettings() dispatch.Settings {
	return dispatch.Settings{Grace: c.NodeGrace, HostMark: c.HostMark,
		InstanceDrain: c.InstanceDrain, MaxStarts: c.MaxStarts, Limits: c.Limits}
}

// followSettings gives the dispatcher what administrators set for the whole site, until ctx ends.
func (m *Manager) followSettings(ctx context.Context) error {
	m.eachSettings(ctx, func(config *Config, mistakes map[string]string) error {
		for name, text := range mistakes {
			m.cfg.Logger.Warn("a setting of the site can't be used; its default counts", "setting", name, "reason",
				text)
		}
		m.dispatcher.Change(config.dispatchSettings())
		return nil
	})
	return nil
}

// keepLogLimits makes the limits of logs part of the state, where every manager must have the same. It is for the
// leader alone.
func (m *Manager) keepLogLimits(ctx context.Context) {
	m.eachSettings(ctx, func(config *Config, _ map[string]string) error {
		var now state.LogLimits
		err := m.store.View(func(tx *state.Tx) (err error) {
			now, err = tx.LogLimits()
			return err
		})
		if want := config.LogLimits; err == nil && want != now && want != (state.LogLimits{}) {
			_, err = m.node.Propose(ctx, &state.LogLimitsSet{Limits: want})
		}
		return err
	})
}

// eachSettings calls use with the settings of now, and after each change of the site's, until ctx ends. Where use fails
// it is called again.
func (m *Manager) eachSettings(ctx context.Context, use func(config *Config, mistakes map[string]string) error) {
	changed, stop := m.store.Watch(state.TopicSettings)
	defer stop()
	for {
		var retry <-chan time.Time
		if err := use(m.readSettings()); err != nil && ctx.Err() == nil {
			m.cfg.Logger.Warn("the site's settings could not be used; trying again", "error", err)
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
