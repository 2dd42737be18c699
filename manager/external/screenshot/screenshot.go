// Package screenshot captures web pages with an installed Chromium-based browser. It owns the browser process, its
// network access and the decision when a page has loaded.
//
// Invariants:
//   - The browser can reach only one address, so a page gains no access to this machine or its network.
//   - The browser has a temporary profile and does not inherit the manager's environment.
//   - No process or file remains after a capture, whether it succeeds or fails.
package screenshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

const (
	// deadline is for all of it: a busy machine takes its time to start a browser.
	deadline = time.Minute
	// A page is ready when it has looked the same for still, or else after patience: some never rest.
	look     = 500 * time.Millisecond
	still    = 3 * time.Second
	patience = 12 * time.Second
	// endWait is how long the processes of the browser may take to be gone.
	endWait = 5 * time.Second
	// side is how many pixels a page is wide and high: few, because a small picture is made of it.
	side = 640
	// nobody is the user and group of that name, as which the browser runs where the manager is root.
	nobody = 65534
)

// Browser takes pictures, one at a time.
type Browser struct {
	program string
	log     *slog.Logger
	one     chan struct{}
}

// New returns the browser at a path.
func New(program string, log *slog.Logger) *Browser {
	return &Browser{program: program, log: log, one: make(chan struct{}, 1)}
}

// Take opens a page and returns how it looks, as a PNG. All connections of the browser go to door, host:port, whatever
// hosts its pages name.
func (b *Browser) Take(ctx context.Context, page, door string) (png []byte, err error) {
	select {
	case b.one <- struct{}{}:
		defer func() { <-b.one }()
	default:
		return nil, fault.New(fault.TooMany, "Another screenshot is in progress. Try again in a minute.")
	}
	ctx, cancel := context.WithTimeout(ctx, deadline)
	defer cancel()
	dir, err := os.MkdirTemp("", "kiosc-browser-")
	if err != nil {
		return nil, fmt.Errorf("creating a directory for the browser: %w", err)
	}
	defer os.RemoveAll(dir)
	var said bytes.Buffer
	png, err = b.run(ctx, dir, page, door, &said)
	switch {
	case err == nil:
		return png, nil
	case errors.Is(err, os.ErrNotExist):
		return nil, fault.New(fault.Unavailable, msg.New("The browser %s is not installed on this manager. Ask an "+
			"administrator to install it.", b.program))
	case ctx.Err() != nil:
		err = ctx.Err()
	}
	log := b.log
	if os.Getenv("INVOCATION_ID") != "" { // set by systemd
		log = log.With("hint", "the browser needs MemoryDenyWriteExecute=no, RestrictNamespaces=no and "+
			"SystemCallFilter= in the unit; add them with systemctl edit kiosc-manager")
	}
	log.Warn("taking a screenshot failed", "browser", b.program, "error", err, "output", lastLines(said.String()))
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, fault.New(fault.Unavailable, "The screenshot timed out while loading the app. Try again later.")
	}
	return nil, fault.New(fault.Unavailable, "The browser could not load the app. See the manager's log for details.")
}

// lastLines is the end of what the browser has written, which names what it died of.
func lastLines(text string) string {
	const most = 1000
	return strings.TrimSpace(text[max(0, len(text)-most):])
}

func (b *Browser) run(ctx context.Context, dir, page, door string, said *bytes.Buffer) ([]byte, error) {
	toBrowser, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer in.Close()
	out, fromBrowser, err := os.Pipe()
	if err != nil {
		toBrowser.Close()
		return nil, err
	}
	defer out.Close()
	cmd := exec.CommandContext(ctx, b.program, arguments(dir, door)...)
	cmd.Dir, cmd.Stderr = dir, said
	cmd.Env = []string{"HOME=" + dir, "TMPDIR=" + dir, "PATH=/usr/local/bin:/usr/bin:/bin", "LANG=C.UTF-8"}
	cmd.ExtraFiles = []*os.File{toBrowser, fromBrowser} // 3 and 4, as --remote-debugging-pipe wants them
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	end := func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Cancel, cmd.WaitDelay = end, endWait
	if os.Geteuid() == 0 { // pages are those of strangers
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
		err = os.Chown(dir, nobody, nobody)
	}
	if err == nil {
		err = cmd.Start()
	}
	toBrowser.Close()
	fromBrowser.Close()
	if err != nil {
		return nil, err
	}
	// Reading ends with ctx, as the browser's end of the pipe is closed with its processes.
	png, err := newDevtools(in, out).picture(ctx, page)
	_ = end()
	_ = cmd.Wait() // it was killed
	return png, err
}

// arguments leave nothing on but what a page needs.
func arguments(dir, door string) []string {
	return []string{
		"--headless", "--remote-debugging-pipe", "--user-data-dir=" + dir,
		fmt.Sprintf("--window-size=%d,%d", side, side),
		"--hide-scrollbars", "--mute-audio", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run",
		"--disable-extensions", "--disable-sync", "--disable-background-networking", "--disable-component-update",
		"--disable-breakpad", "--password-store=basic",
		// Nothing but the door is reached, by whatever name or address, and nothing past it.
		"--no-proxy-server", "--host-resolver-rules=MAP * " + door,
		// The rules don't cover UDP. Chromium reads the first of these two flags, and its headless shell the second.
		"--webrtc-ip-handling-policy=disable_non_proxied_udp",
		"--force-webrtc-ip-handling-policy=disable_non_proxied_udp", "--disable-quic",
		"--ignore-certificate-errors", // the door is on this machine
		"about:blank",
	}
}
