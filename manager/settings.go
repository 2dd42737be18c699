package manager

import (
	"context"

	"kiosc/cluster/msg"
)

// now returns the configuration with the current site settings. Call it for each use.
func (m *Manager) now() *Config { return m.settings.Current() }

// followSettings applies what administrators set for the whole site, until ctx ends.
func (m *Manager) followSettings(ctx context.Context) error {
	m.settings.Watch(ctx, func(config *Config, mistakes map[string]msg.Text) error {
		for name, text := range mistakes {
			m.cfg.Logger.Warn("a site setting is not valid; using its default", "setting", name, "reason",
				text.String())
		}
		m.dispatcher.Change(config.dispatchSettings())
		m.ensureAppOrigin()
		return nil
	})
	return nil
}

// keepLogLimits makes the limits of logs part of the state, where every manager must have the same. It is for the
// leader alone.
func (m *Manager) keepLogLimits(ctx context.Context) {
	m.settings.Watch(ctx, func(config *Config, _ map[string]msg.Text) error {
		return m.hub.SetLogLimits(ctx, config.LogLimits)
	})
}
