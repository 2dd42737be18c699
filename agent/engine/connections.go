package engine

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"

	"kiosc/agent/helper"
)

const (
	connectionsMode   = "connections"
	connectionsMemory = 128 << 20
	// States in the kernel's socket tables. An outgoing connection that awaits its handshake counts as open.
	tcpEstablished, tcpSynSent, tcpSynReceived = "01", "02", "03"
)

func init() {
	helper.Register(connectionsMode, func(conn *helper.Conn, _ []string) error {
		connected, err := connectedIn("/proc/self")
		if err != nil {
			return err
		}
		return conn.Report(connected)
	})
}

// Connected reports whether a running Docker container has a TCP connection with anything but itself. It asks a helper
// in the container's network namespace, because a confined agent cannot see other processes.
func (e *Engine) Connected(ctx context.Context, dockerID string) (bool, error) {
	connected := true
	err := e.askInNetwork(ctx, dockerID, connectionsMode, &connected)
	return connected, err
}

// askInNetwork runs a helper mode in a Docker container's network namespace, and decodes its report into result.
func (e *Engine) askInNetwork(ctx context.Context, dockerID, mode string, result any) error {
	if err := e.own(ctx, dockerID); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return e.RunHelper(ctx, Helper{
		Mode:      mode,
		Memory:    connectionsMemory,
		Report:    func(r helper.Report) error { return r.Decode(result) },
		networkOf: dockerID,
	}, nil)
}

func connectedIn(process string) (bool, error) {
	for _, table := range []string{"tcp", "tcp6"} {
		file, err := os.Open(process + "/net/" + table)
		if errors.Is(err, fs.ErrNotExist) && table == "tcp6" {
			continue
		}
		if err != nil {
			return false, err
		}
		found, err := hasPeer(file)
		if file.Close(); found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// hasPeer reads a table as /proc/net/tcp has it.
func hasPeer(table io.Reader) (bool, error) {
	lines := bufio.NewScanner(table)
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		if len(fields) < 4 || fields[3] != tcpEstablished && fields[3] != tcpSynSent && fields[3] != tcpSynReceived {
			continue
		}
		local, localErr := socketAddress(fields[1])
		remote, remoteErr := socketAddress(fields[2])
		if err := errors.Join(localErr, remoteErr); err != nil {
			return false, err
		}
		if !remote.Addr().IsLoopback() && remote.Addr() != local.Addr() {
			return true, nil
		}
	}
	return false, lines.Err()
}
