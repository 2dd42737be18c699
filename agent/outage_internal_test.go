package agent

import (
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
)

func TestOutage_WarnsOnceItPersists(t *testing.T) {
	var o outage
	began := time.Now()
	for _, step := range []struct {
		after       time.Duration
		err         error
		certificate bool
		level       slog.Level
		news        bool
	}{
		{0, io.EOF, false, slog.LevelInfo, true},
		{time.Second, io.EOF, false, slog.LevelInfo, false},
		{2 * time.Second, errExpired, true, slog.LevelWarn, true},
		{3 * time.Second, &refusal{reason: "too old"}, false, slog.LevelError, true},
		{4 * time.Second, io.EOF, false, slog.LevelInfo, true},
		{outagePatience, io.EOF, false, slog.LevelWarn, true},
		{time.Hour, io.EOF, false, slog.LevelWarn, false},
	} {
		level, news := o.note(step.err, step.certificate, began.Add(step.after))
		require.Equal(t, []any{step.level, step.news}, []any{level, news}, step.after)
	}
}

func TestRedundantAddresses(t *testing.T) {
	l := &managerConns{
		known:  []wire.ManagerAddress{{ID: "m1", Address: "ip1"}, {ID: "m2", Address: "ip2"}},
		ids:    map[string]string{"name": "m1", "ip2": "m1"},
		claims: map[string]*managerConn{"m1": {address: "name"}},
	}
	require.True(t, l.redundant("ip1"))
	require.False(t, l.redundant("ip2"), "another manager has the address now")
	require.False(t, l.redundant("unknown"))
	clear(l.claims)
	require.False(t, l.redundant("ip1"))
}
