package manager

import (
	"context"

	"kiosc/cluster/egress"
	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
	"kiosc/manager/control/install"
)

// newInstaller needs the executor, the hub and the bundle store.
func (m *Manager) newInstaller() *install.Installer {
	return install.New(install.Config{
		Node:       m.node,
		Operations: m.operations,
		Hosts:      m.hub,
		Bundles:    m.bundles,
		Scarce:     func() bool { return m.nodes.Scarce() },
		AwaitEnforcement: func(ctx context.Context, node string) error {
			return m.dispatcher.AwaitEnforcement(ctx, node)
		},
		Settings: func() install.Settings {
			now := m.now()
			s := now.Install
			s.NoFileSoft, s.NoFileHard = now.Limits.NoFileSoft, now.Limits.NoFileHard
			s.MaxProcesses, s.Capabilities = now.Limits.MaxProcesses, now.Limits.Capabilities
			return s
		},
	})
}

// cannotBuild applies the settings that hold now.
func (m *Manager) cannotBuild(language environment.Ecosystem, policy egress.Policy) msg.Text {
	return m.now().Install.CannotBuild(language, policy)
}
