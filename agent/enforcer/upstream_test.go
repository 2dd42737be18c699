package enforcer

import (
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
)

func TestUnreadableResolvConf_IsReported(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.stop()
	require.ErrorIs(t, readUpstream(h.dir).err, syscall.EISDIR)

	var warning msg.Text
	var log strings.Builder
	cfg := h.cfg
	cfg.ResolvConf, cfg.Logger = filepath.Join(h.dir, "missing.conf"), slog.New(slog.NewTextHandler(&log, nil))
	cfg.Warn = func(topic string, text msg.Text) {
		if topic == "resolver" {
			warning = text
		}
	}
	e := New(cfg)
	defer e.stop()
	failure := e.reloadUpstream(e.reloadUpstream(nil))
	require.Equal(t, 1, strings.Count(log.String(), cfg.ResolvConf))
	_, err := e.upstream.Load().exchange(t.Context(), "example.test", dns.TypeA)
	require.ErrorIs(t, err, os.ErrNotExist)
	e.SetPolicy("p", egress.Policy{Restricted: true})
	require.NoError(t, e.Sync([]Network{network}, netip.Addr.IsLoopback, "p"))
	require.Contains(t, warning.String(), cfg.ResolvConf+": no such file or directory")

	require.NoError(t, os.Rename(h.cfg.ResolvConf, cfg.ResolvConf))
	require.NoError(t, e.reloadUpstream(failure))
	require.NoError(t, e.Sync([]Network{network}, netip.Addr.IsLoopback, "p"))
	require.Empty(t, warning)
}
