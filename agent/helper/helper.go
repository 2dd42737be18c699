// Package helper is the entry point of helper containers, in which the kiosc binary works on Docker volumes for the
// agent, and the protocol on their standard output. engine.RunHelper starts them.
//
// Invariants:
//   - Output is complete only if it ends with an exit frame.
//   - A helper exits only after the agent has read its output, because Docker discards the rest after two seconds.
package helper

import (
	"fmt"
	"net"
	"os"
	"time"
)

const (
	// Binary is the path of the kiosc binary in a helper container.
	Binary = "/kiosc"
	// ProgramDir has the host's programs that were requested for a helper container, by base name.
	ProgramDir = "/bin"
	// Socket, if it is mounted and works, replaces standard input and output. The first byte on standard output is
	// UsesSocket or UsesStdio.
	Socket                = "/agent.sock"
	UsesSocket, UsesStdio = 'S', 'P'
	// SocketBuffer is the requested size of the socket's buffers.
	SocketBuffer = 1 << 20

	modeFlag = "--helper-mode="
	// linger is how long a finished helper waits to be removed. It expires only if the agent has crashed.
	linger = 15 * time.Minute
)

// Command returns the command line of a mode.
func Command(mode string, args ...string) []string {
	return append([]string{Binary, modeFlag + mode}, args...)
}

// Register defines a mode. Call it from an init function in a package that the agent imports: in a helper container
// for that mode, it calls run and never returns. The mode therefore also works in test binaries.
func Register(mode string, run func(conn *Conn, args []string) error) {
	if !selected(mode) {
		return
	}
	conn := connect()
	result := make(chan error)
	go func() { result <- run(conn, os.Args[2:]) }() // init is locked to the main thread, which slows channels
	if err := conn.Exit(<-result); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	time.Sleep(linger)
	os.Exit(0)
}

// RegisterPlain is like Register for a mode that uses no frames: it writes text, and its exit code is its result.
func RegisterPlain(mode string, run func() error) {
	if !selected(mode) {
		return
	}
	result := make(chan error)
	go func() { result <- run() }()
	if err := <-result; err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func selected(mode string) bool {
	return len(os.Args) >= 2 && os.Args[0] == Binary && os.Args[1] == modeFlag+mode
}

func connect() *Conn {
	socket, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: Socket})
	if err != nil {
		os.Stdout.Write([]byte{UsesStdio})
		return NewConn(os.Stdin, os.Stdout)
	}
	os.Stdout.Write([]byte{UsesSocket})
	_ = socket.SetWriteBuffer(SocketBuffer)
	return NewConn(socket, socket)
}
