package manager

// Pending reports what this manager still waits for before commands work: a leader, and then the leader's state.
func (m *Manager) Pending() (leader, state bool) { return m.node.Leader() == "", !m.node.CaughtUp() }
