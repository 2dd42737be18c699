//go:build linux

package setup

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRenewal_LeavesAStoppedManagerAlone(t *testing.T) {
	m := newMachine(t)
	o := m.site()
	o.NoAgent = true
	m.finish(o)
	m.hasSite()
	m.setUnit("UnitFileState", "disabled")
	renewal := Options{Settings: m.certificate("home/second", "kiosc.example.org", -time.Hour)}
	_, changes := m.plan(renewal)
	require.NotContains(t, changes, "Enable")

	m.setUnit("ActiveState", "inactive")
	p, changes := m.plan(renewal)
	require.NotContains(t, changes, "Start")
	require.NoError(t, p.Apply(t.Context(), io.Discard, io.Discard), "any systemctl command would fail")
	require.Equal(t, m.read("home/second.crt"), m.read("etc/tls.crt"))
	require.Contains(t, strings.Join(p.Notes, " "), "kiosc-manager is stopped")
	require.Contains(t, p.Result(), "Kiosc is stopped")

	_, changes = m.plan(Options{})
	require.Equal(t, "Enable kiosc-manager\nStart kiosc-manager", changes)
}
