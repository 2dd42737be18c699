package dispatch_test

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/managertest/memory"
)

// addressed is a host with its own addresses, and those that it was last told to protect.
type addressed struct {
	*memory.Host
	session        *memory.Session
	own, protected atomic.Pointer[[]string]
	told           atomic.Int32
}

func (f *fixture) addressed(name string, own ...string) *addressed {
	h := &addressed{Host: f.Host(name)}
	h.own.Store(&own)
	h.Addresses = func() []string { return *h.own.Load() }
	h.Received = func(msg any) {
		if m, ok := msg.(*wire.HostAddresses); ok {
			h.protected.Store(&m.Addresses)
			h.told.Add(1)
		}
	}
	h.session = h.Connect(f.m1.Manager)
	memory.Pass(time.Second)
	return h
}

func TestHostAddresses_ProtectOtherHostsUntilTheyAreRemoved(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.addressed("d1", "192.0.2.1")
		d2 := f.addressed("d2", "2001:DB8::2", "192.0.2.2", "::ffff:192.0.2.2", "127.0.0.1", "::1",
			"0.0.0.0", "fe80::1", "169.254.1.1", "224.0.0.1", "255.255.255.255", "2001:db8::3%eth0",
			"192.0.2.0/24", "example.org", "")
		old := f.Host("d3")
		old.IgnoresEgress = true
		old.Received = func(msg any) {
			if _, ok := msg.(*wire.Lease); !ok {
				t.Errorf("an old agent has received %T", msg)
			}
		}
		old.Connect(f.m1.Manager)
		require.Empty(t, *d1.protected.Load())

		f.Do(&state.SiteNetworkChanged{ProtectHosts: new(true)})
		memory.Pass(time.Second)
		require.Equal(t, []string{"192.0.2.2", "2001:db8::2"}, *d1.protected.Load())
		require.Equal(t, []string{"192.0.2.1"}, *d2.protected.Load())
		require.Contains(t, f.m1.Warnings()["d3"][0].String(), "too old to block apps from other Docker hosts")

		d2.session.Close()
		f.changeLeader(func() { d1.protected.Store(nil) }, d1.Host)
		memory.Pass(2 * memory.Grace)
		require.Equal(t, []string{"192.0.2.2", "2001:db8::2"}, *d1.protected.Load())

		f.Do(&state.NodeRemoved{Node: "d2", At: time.Now().UTC()})
		memory.Pass(time.Second)
		require.Empty(t, *d1.protected.Load())
	})
}

func TestHostAddresses_OfAnOldAgentComeFromItsConnection(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Do(&state.SiteNetworkChanged{ProtectHosts: new(true)})
		f.Addresses = map[string]net.Addr{"d2": &net.TCPAddr{IP: net.IPv4(192, 0, 2, 2), Port: 40000}}
		f.oldHost("d2")
		require.Equal(t, []string{"192.0.2.2"}, *f.addressed("d1", "192.0.2.1").protected.Load())
	})
}

func TestHostAddresses_AreStoredOnlyOnChangeAndRarely(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Do(&state.SiteNetworkChanged{ProtectHosts: new(true)})
		d1, d2 := f.addressed("d1", "192.0.2.1"), f.addressed("d2", "192.0.2.2")
		memory.Pass(time.Minute)
		commands, told := f.Commands(), d1.told.Load()
		for _, own := range [][]string{{"192.0.2.2"}, nil} {
			d2.own.Store(&own)
			require.NoError(t, d2.TakeInventory())
			memory.Pass(time.Second)
		}
		require.Equal(t, commands, f.Commands())

		for i := range 100 {
			d2.own.Store(&[]string{fmt.Sprint("198.51.100.", i)})
			require.NoError(t, d2.TakeInventory())
			memory.Pass(100 * time.Millisecond)
		}
		memory.Pass(time.Minute)
		require.Equal(t, []string{"198.51.100.99"}, *d1.protected.Load())
		require.Equal(t, commands+2, f.Commands())
		require.Equal(t, told+2, d1.told.Load())
	})
}
