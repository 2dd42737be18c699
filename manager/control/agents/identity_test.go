package agents_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed/simhost"
	"kiosc/manager/managertest/memory"
)

// copyOf is an agent that runs on a copy of a host's data directory.
func copyOf(h *memory.Host, process, engine string) *memory.Host {
	other := *h
	other.Host = &simhost.Host{Name: "copy", Process: process, Engine: engine}
	return &other
}

func TestTwoAgentsWithOneIdentity(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		first := d1.Connect(f.m1)
		memory.Pass(10 * time.Second)
		second := copyOf(d1, "other", d1.Engine)
		refused := second.Connect(f.m1)
		require.ErrorContains(t, refused.Err(), "Another agent uses this node's identity: d1 (pipe). If this data "+
			"directory is a copy, empty it")
		require.Contains(t, f.m1.Warnings()["d1"].String(),
			"d1 (pipe) is connected, and copy (pipe) is rejected")

		first.Close() // the node's agent may just be starting again
		require.ErrorContains(t, second.Connect(f.m1).Err(), "Another agent")
		memory.Pass(time.Second)
		again := d1.Connect(f.m1)
		require.NoError(t, again.Err())
		again.Close()
		memory.Pass(2 * memory.Grace)
		require.Empty(t, f.m1.Warnings())
		require.NoError(t, second.Connect(f.m1).Err(), "the first one is gone for good")
	})
}

// TestAnAgentComesBack_BeforeItsSessionIsSeenToBeDead as after a power failure.
func TestAnAgentComesBack_BeforeItsSessionIsSeenToBeDead(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		lost := d1.Connect(f.m1)
		memory.Pass(10 * time.Second)
		lost.Lose()
		require.NoError(t, copyOf(d1, "started again", d1.Engine).Connect(f.m1).Err())
		require.Empty(t, f.m1.Warnings())
	})
}

// TestTheAgentWithTheNodesEngine takes the place of a copy on another machine, however long that was there.
func TestTheAgentWithTheNodesEngine(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		session := d1.Connect(f.m1)
		memory.Pass(10 * time.Second)
		session.Close()
		memory.Pass(10 * time.Second)
		require.NoError(t, copyOf(d1, "other", "another engine").Connect(f.m1).Err())
		memory.Pass(10 * time.Second)
		require.NoError(t, d1.Connect(f.m1).Err())
		require.True(t, f.m1.Connected("d1"))
	})
}

func TestTwoAgentsAtTwoManagers(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		m2 := f.manager("m2", nil)
		d1 := f.Host("d1")
		d1.Connect(f.m1)
		memory.Pass(10 * time.Second)
		other := copyOf(d1, "other", d1.Engine)
		require.ErrorContains(t, other.Connect(m2).Err(), "Another agent uses this node's identity")

		// Both are let in where the managers have not heard of each other's session.
		m2.Left("m1")
		require.NoError(t, copyOf(d1, "third", d1.Engine).Connect(m2).Err())
		memory.Pass(10 * time.Second)
		f.m1.Told("m2", m2.Agents())
		m2.Told("m1", f.m1.Agents())
		memory.Pass(10 * time.Second)
		require.True(t, f.m1.Connected("d1"), "it was there first")
		require.False(t, m2.Connected("d1"))
	})
}
