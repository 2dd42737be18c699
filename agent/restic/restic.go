// Package restic is the helper mode that runs restic on a volume, which is mounted at transfer.SnapshotPath.
//
// The helper container has no network. restic connects to a loopback port, and the connections continue on the
// container's standard input and output.
//
// Invariant: restic is killed when the agent is gone.
package restic

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"

	"kiosc/agent/helper"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

// The helper modes. Both take the password in RESTIC_PASSWORD.
const (
	// BackupMode takes the time in RFC 3339, the optional parent snapshot, and the job's DetectChanges and
	// AllowIncomplete as "true" or "false".
	BackupMode = "snapshot"
	// RestoreMode takes the snapshot and the size of its files.
	RestoreMode = "restore-snapshot"
)

// Report is what the modes report. The last one of a backup has the fields of a transfer.SnapshotResult.
type Report struct {
	Files, Bytes, TotalBytes int64
	Unchanged                bool
	Omitted                  int
	Omission                 string
}

const (
	// maxThreads leaves CPUs for the apps, and bounds restic's memory and temporary files.
	maxThreads = 8
	maxLine    = 1 << 20
	maxMessage = 600
)

func init() {
	helper.Register(BackupMode, backup)
	helper.Register(RestoreMode, restore)
}

// run runs restic, and passes each line of its output to line, one at a time.
func run(ctx context.Context, conn *helper.Conn, line func(string), args ...string) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	// The goroutines end with the container. The session stays open, because its reads cannot be interrupted.
	session := transfer.RepositorySession(stdio{conn}, false)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		<-session.CloseChan()
		cancel(errors.New("the connection to the repository was lost"))
	}()
	go forward(listener, session.Open)

	cmd := exec.CommandContext(ctx, "restic", args...)
	cmd.Env = append(os.Environ(), "RESTIC_REPOSITORY=rest:http://"+listener.Addr().String()+"/",
		"RESTIC_CACHE_DIR=/tmp/cache", "RESTIC_PROGRESS_FPS=1",
		fmt.Sprint("GOMAXPROCS=", min(runtime.NumCPU(), maxThreads)))
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}
	lines := bufio.NewScanner(output)
	lines.Buffer(nil, maxLine)
	for lines.Scan() {
		line(lines.Text())
	}
	if err := lines.Err(); err != nil {
		cancel(err)
	}
	if err = cmd.Wait(); err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

type stdio struct{ *helper.Conn }

func (stdio) Close() error { return nil }

func forward(listener net.Listener, open func() (net.Conn, error)) {
	for {
		local, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer local.Close()
			remote, err := open()
			if err != nil {
				return
			}
			var copying sync.WaitGroup
			defer copying.Wait()
			copying.Go(func() {
				pass(remote, local)
				remote.Close()
			})
			pass(local, remote)
			local.Close()
		}()
	}
}

// pass copies with a large buffer, because each write becomes a frame on every hop.
func pass(to io.Writer, from io.Reader) {
	_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, 256<<10))
}

// messages keeps the end of restic's messages.
type messages struct{ text string }

func (m *messages) add(line string) {
	m.text = strings.TrimSpace(m.text + " " + line)
	m.text = m.text[max(0, len(m.text)-maxMessage):]
}

// explain adds restic's messages to its exit status.
func (m *messages) explain(command string, err error) error {
	if !errors.As(err, new(*exec.ExitError)) {
		return err
	}
	return msg.Error(msg.New("restic %s failed: %s", command, human.Sanitize(m.text+" ("+err.Error()+")")))
}

func exitCode(err error) int {
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		return exit.ExitCode()
	}
	return 0
}
