package manager_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/node/backup"
	"kiosc/manager/service/timeline"
)

// requireBackupOutcome waits for the result of the latest backup.
func (n *node) requireBackupOutcome(want state.EventStatus) {
	n.Helper()
	var last timeline.Event
	require.Eventually(n, func() bool {
		events, err := n.m.Service().Timeline.List(auth.Operator(), "",
			timeline.Filter{Name: "backup_create", Limit: 1})
		if err != nil || len(events) == 0 {
			return false
		}
		last = events[0]
		return last.Outcome() != state.EventSubmit
	}, soon, 10*time.Millisecond)
	require.Equal(n, want, last.Outcome(), "%+v", last)
}

// requireBackupCounted checks everything that reports a successful backup.
func (n *node) requireBackupCounted(counted bool) {
	n.Helper()
	require.Equal(n, counted, !strings.Contains(n.metrics(), "\nkiosc_backup_last_timestamp_seconds 0\n"), "metric")
	require.Equal(n, counted, n.storeStatus().OldestBackup != nil, "store status")
	backedUp, _, err := n.m.Service().Site.BackedUp(auth.Operator(), nil)
	require.NoError(n, err)
	require.Equal(n, counted, backedUp, "overview")
}

func TestBackup_CountsOnlyIfReceivedWhole(t *testing.T) {
	t.Parallel()
	for _, transport := range []string{"socket", "tcp", "tls", "http2"} {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			encrypted := transport == "tls" || transport == "http2"
			n := bootstrapped(t, forBackups, func(cfg *manager.Config) { cfg.Web.SelfSigned = encrypted })
			n.awaitKnownLevel()
			network, address, scheme := "tcp", n.m.Addr(), "http"
			if encrypted {
				scheme = "https"
			} else if transport == "socket" {
				network, address = "unix", filepath.Join(n.cfg.DataDir, "admin.sock")
			}
			c := http.Client{Timeout: soon, Transport: &http.Transport{
				TLSClientConfig:   &tls.Config{InsecureSkipVerify: true},
				ForceAttemptHTTP2: transport == "http2",
				DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
					return new(net.Dialer).DialContext(ctx, network, address)
				},
			}}
			defer c.CloseIdleConnections()
			token := n.token()
			request := func() io.ReadCloser {
				r, err := http.NewRequest("POST", scheme+"://localhost/kioscadmin/api/backup",
					strings.NewReader(`{"passphrase":"`+passphrase+`"}`))
				require.NoError(t, err)
				r.Header.Set("Authorization", "token "+token)
				r.Header.Set("Content-Type", "application/json")
				response, err := c.Do(r)
				require.NoError(t, err)
				require.Equal(t, http.StatusOK, response.StatusCode)
				require.Equal(t, transport == "http2", response.ProtoMajor == 2)
				return response.Body
			}

			body := request()
			_, err := io.ReadFull(body, make([]byte, 1000)) // past the header: the rest is in the buffers by now
			require.NoError(t, err)
			body.Close()
			n.requireBackupOutcome(state.EventFailed)
			n.requireBackupCounted(false)
			keep, err := n.m.ContentStore().Retention()
			require.NoError(t, err)
			require.Len(t, keep.Backups, 1, "the client may have it all the same")

			body = request()
			_, err = io.Copy(io.Discard, body)
			require.NoError(t, err)
			body.Close()
			n.requireBackupOutcome(state.EventOK)
			n.requireBackupCounted(true)
		})
	}
}

func TestBackup_UnreadInTheSocketBufferIsNoSuccess(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t, forBackups)
	n.awaitKnownLevel()
	conn, err := net.Dial("tcp", n.m.Addr())
	require.NoError(t, err)
	defer conn.Close()
	body := `{"passphrase":"` + passphrase + `"}`
	_, err = fmt.Fprintf(conn, "POST /kioscadmin/api/backup HTTP/1.1\r\nHost: localhost\r\nAuthorization: token %s\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", n.token(), len(body), body)
	require.NoError(t, err)
	raw, err := conn.(*net.TCPConn).SyscallConn()
	require.NoError(t, err)
	require.Eventually(t, func() bool { return hasLastChunk(raw) }, soon, 20*time.Millisecond)
	conn.Close()
	n.requireBackupOutcome(state.EventFailed)
	n.requireBackupCounted(false)
}

// hasLastChunk reports whether a whole response is waiting in a socket, without reading it.
func hasLastChunk(conn syscall.RawConn) (whole bool) {
	_ = conn.Control(func(fd uintptr) {
		buffer := make([]byte, 1<<20)
		n, _, err := syscall.Recvfrom(int(fd), buffer, syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		whole = err == nil && strings.HasSuffix(string(buffer[:n]), "\r\n0\r\n\r\n")
	})
	return whole
}

func TestBackup_AwaitsTheClientsConfirmation(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t, forBackups)
	n.awaitKnownLevel()
	c, err := client.New(client.Config{Socket: filepath.Join(n.cfg.DataDir, "admin.sock")})
	require.NoError(t, err)
	defer c.Close()
	download := func() string {
		body, err := c.Backup(t.Context(), client.BackupInput{Passphrase: passphrase, Confirm: true})
		require.NoError(t, err)
		defer body.Close()
		_, err = io.Copy(io.Discard, body)
		require.NoError(t, err)
		return body.ID
	}
	first, second := download(), download()
	n.requireBackupCounted(false)
	require.ErrorContains(t, c.ConfirmBackup(t.Context(), client.BackupResult{ID: "unknown"}), "not requested")
	require.NoError(t, c.ConfirmBackup(t.Context(), client.BackupResult{ID: second, Error: "no space left"}))
	n.requireBackupOutcome(state.EventFailed)
	err = c.ConfirmBackup(t.Context(), client.BackupResult{ID: second})
	require.True(t, client.HasStatus(err, http.StatusConflict))
	n.requireBackupCounted(false)
	require.NoError(t, c.ConfirmBackup(t.Context(), client.BackupResult{ID: first}))
	n.requireBackupCounted(true)
	download()
	n.requireBackupCounted(true)
}

func TestScheduledBackup_FailureIsNoSuccess(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "missing")
	n := bootstrapped(t, forBackups, func(cfg *manager.Config) {
		cfg.Backups = backup.Config{Dir: dir, Passphrase: passphrase, Keep: 1}
	})
	n.awaitKnownLevel()
	require.NotEmpty(t, n.run("backup").Last.Error)
	n.requireBackupOutcome(state.EventFailed)
	n.requireBackupCounted(false)
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.Empty(t, n.run("backup").Last.Error)
	n.requireBackupOutcome(state.EventOK)
	n.requireBackupCounted(true)
}
