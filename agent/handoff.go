package agent

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"kiosc/cluster/backoff"
	"kiosc/cluster/handoff"
	"kiosc/cluster/wire"
)

// serveHandoff lets the manager have connections to apps as sockets, if it is on this machine, until ctx ends. It tells
// the manager why not.
func (l *managerConn) serveHandoff(ctx context.Context) {
	if l.offer == nil {
		return
	}
	said := ""
	for ctx.Err() == nil {
		sender, err := handoff.Connect(ctx, l.offer)
		if err == nil {
			said = ""
			l.agent.logger.Info("app connections use local socket handoff", "manager", l.address)
			err = sender.Serve(ctx, maxProxied, l.agent.serveSocket)
		}
		if ctx.Err() != nil {
			return
		}
		if reason := err.Error(); reason != said {
			said = reason
			l.agent.logger.Info("app connections use the tunnel", "manager", l.address, "reason", reason)
			if l.write(&wire.HandoffFailed{Reason: reason}) != nil {
				return
			}
		}
		if errors.Is(err, handoff.ErrElsewhere) {
			return
		}
		_ = backoff.Sleep(ctx, backoff.Jitter(retries.Max))
	}
}

// sharedSocket is a socket that a manager has. This agent doesn't see what passes; the kernel tells of it.
type sharedSocket struct {
	at    socket
	all   *traffic
	last  *atomic.Int64
	taken uint64 // bytes that the app's kernel had taken at the last look
}

// watch counts what passes on a socket as traffic with a Docker container, until the returned function is called.
func (t *traffic) watch(dockerID string, at socket) (end func()) {
	g := &sharedSocket{at: at, all: t, last: t.lastOf(dockerID)}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.given == nil {
		t.given = make(map[*sharedSocket]bool)
	}
	t.given[g] = true
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		g.poll(time.Now())
		delete(t.given, g)
	}
}

// poll brings the times up to date for the sockets that managers have, and tells on how many a visitor waits.
func (t *traffic) poll() (waiting int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for g := range t.given {
		if g.poll(time.Now()) {
			waiting++
		}
	}
	return waiting
}

// poll tells whether the visitor waits for what the app says, or for the rest of it. all.mu is held.
func (g *sharedSocket) poll(now time.Time) (waits bool) {
	var info *unix.TCPInfo
	var unread int
	var err error
	closed := g.at.Control(func(fd uintptr) {
		if info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			unread, err = unix.IoctlGetInt(int(fd), unix.SIOCINQ)
		}
	})
	if closed != nil || err != nil {
		return false
	}
	if info.Bytes_received > 0 {
		said := now.Add(-time.Duration(info.Last_data_recv) * time.Millisecond).UnixNano()
		later(&g.all.spoke, said)
		later(g.last, said)
	}
	if info.Bytes_acked > max(g.taken, unreadUpload) {
		later(g.last, now.UnixNano())
	}
	g.taken = info.Bytes_acked
	unanswered := info.Data_segs_out > 0 && (info.Bytes_received == 0 || info.Last_data_sent < info.Last_data_recv)
	return unread > 0 || unanswered
}

// later sets a time unless it is later already.
func later(at *atomic.Int64, to int64) {
	for {
		if was := at.Load(); was >= to || at.CompareAndSwap(was, to) {
			return
		}
	}
}
