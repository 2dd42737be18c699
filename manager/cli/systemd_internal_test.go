//go:build linux

package cli

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// socketDir is short enough for the path of a socket.
func socketDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "sd")
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func TestNotifier(t *testing.T) {
	for name, c := range map[string]struct {
		peerWait, startWait time.Duration
		status              string
		blocked             bool
	}{
		"ready":      {time.Hour, time.Hour, statusReady, false},
		"no quorum":  {0, time.Hour, "Waiting", true},
		"slow start": {time.Hour, -1, "Loading", false},
	} {
		t.Run(name, func(t *testing.T) {
			n := &notifier{socket: filepath.Join(socketDir(t), "s"), peerWait: c.peerWait, startWait: c.startWait,
				logger: slog.New(slog.DiscardHandler)}
			systemd, err := net.ListenPacket("unixgram", n.socket)
			require.NoError(t, err)
			defer systemd.Close()
			require.NoError(t, systemd.SetDeadline(time.Now().Add(time.Minute)))
			until := func(want string) (before string) {
				for buffer := make([]byte, 256); ; {
					size, _, err := systemd.ReadFrom(buffer)
					require.NoError(t, err, "waiting for %s after %s", want, before)
					if strings.HasPrefix(string(buffer[:size]), want) {
						return before
					}
					before += string(buffer[:size]) + "\n"
				}
			}
			status := func() (string, bool) { return c.status, c.blocked }
			waits := c.startWait > 0 && c.peerWait > 0
			if !waits { // the first round already sends READY=1
				n.follow(status)
			}
			stopping := make(chan struct{})
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer cancel()
			running.Go(func() { n.run(ctx, stopping) })
			if waits {
				require.Equal(t, "STATUS=Starting\n", until("EXTEND_TIMEOUT_USEC=90000000"))
			}
			n.follow(status)
			require.Contains(t, until("READY=1"), "STATUS="+c.status+"\n")
			n.follow(func() (string, bool) { return "Later", true })
			require.Empty(t, until("STATUS=Later"))
			close(stopping)
			require.Empty(t, until("STOPPING=1"))
		})
	}
}

func TestPrioritiesOnlyForTheJournal(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	require.NoError(t, err)
	defer file.Close()
	var stat syscall.Stat_t
	require.NoError(t, syscall.Stat(file.Name(), &stat))
	for _, inode := range []uint64{stat.Ino + 1, stat.Ino} {
		environment := []string{fmt.Sprintf("JOURNAL_STREAM=%d:%d", stat.Dev, inode)}
		require.Equal(t, exitUsage, run([]string{"version", "--wrong"}, environment, nil, file, file))
	}
	written, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	require.Regexp(t, `^kiosc: .*\n<3>kiosc: .*\n$`, string(written))
}

func TestDefaultDataDir(t *testing.T) {
	listen := func(dir string) {
		l, err := net.Listen("unix", filepath.Join(dir, adminSocket))
		require.NoError(t, err)
		t.Cleanup(func() { l.Close() })
	}
	service, dev := socketDir(t), socketDir(t)
	require.Equal(t, dev, defaultDataDir(service+"/missing", dev))
	require.Equal(t, service, defaultDataDir(service, dev), "installed, but stopped")
	listen(dev)
	require.Equal(t, dev, defaultDataDir(service, dev))

	found := make(chan error, 1)
	go func() {
		awaitManager(t.Context(), service, time.Minute)
		found <- dialAdmin(service)
	}()
	listen(service)
	require.NoError(t, <-found)
	require.Equal(t, service, defaultDataDir(service, dev))
}

func TestServiceSection(t *testing.T) {
	require.Equal(t, "[Service]\nUser=kiosc\nReadWritePaths=/a  /b\n", serviceSection(`# /usr/lib/kiosc.service
[Unit]
Conflicts=other.service
[Service]
User=kiosc
Environment=A=secret \
  B=secret
[Install]
WantedBy=multi-user.target

# /etc/override.conf
[Service]
ReadWritePaths=/a \
# a comment
  /b
`))
}
