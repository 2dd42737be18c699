package engine

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"kiosc/agent/helper"
)

const (
	listeningMode = "listening"
	// tcpListen is the state of a listening socket in the kernel's tables.
	tcpListen = "0A"
	// maxSockets bounds how many lines of a table are read. Listening sockets come first.
	maxSockets = 1024
)

// dockerDNS is where Docker's own name server listens in each container.
var dockerDNS = netip.AddrFrom4([4]byte{127, 0, 0, 11})

// ErrHidden means that the agent cannot see a Docker container's processes, as under ProtectProc= or in a container.
var ErrHidden = errors.New("the Docker container's processes are hidden from the agent")

func init() {
	helper.Register(listeningMode, func(conn *helper.Conn, _ []string) error {
		found, err := listeningIn("/proc/self")
		if err != nil {
			return err
		}
		return conn.Report(found)
	})
}

// Listening returns where programs in a running Docker container of this cluster accept TCP connections. After
// ErrHidden, use AskListening.
func (e *Engine) Listening(ctx context.Context, dockerID string) ([]netip.AddrPort, error) {
	info, err := e.inspect(ctx, dockerID)
	if err != nil {
		return nil, err
	}
	if !info.State.Running {
		return nil, ErrNotRunning
	}
	process := "/proc/" + strconv.Itoa(info.State.Pid)
	// In another PID namespace than Docker's, the number is some other process's.
	cgroup, err := os.ReadFile(process + "/cgroup")
	if err != nil || !strings.Contains(string(cgroup), info.ID) {
		return nil, errors.Join(ErrHidden, err)
	}
	return listeningIn(process)
}

// AskListening is like Listening, but starts a helper in the container's network namespace. The caller must limit
// how often.
func (e *Engine) AskListening(ctx context.Context, dockerID string) (found []netip.AddrPort, err error) {
	err = e.askInNetwork(ctx, dockerID, listeningMode, &found)
	return found, err
}

func listeningIn(process string) (all []netip.AddrPort, _ error) {
	for _, table := range []string{"tcp", "tcp6"} {
		file, err := os.Open(process + "/net/" + table)
		if errors.Is(err, fs.ErrNotExist) && table == "tcp6" {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("reading the Docker container's listening ports: %w", err)
		}
		found, err := listening(file)
		file.Close()
		if err != nil {
			return nil, fmt.Errorf("reading the Docker container's listening ports: %w", err)
		}
		all = append(all, found...)
	}
	slices.SortFunc(all, netip.AddrPort.Compare)
	return slices.Compact(all), nil
}

// localListeners returns the IPv4 TCP listeners in this process's network namespace, as far as they can be read.
func localListeners() []netip.AddrPort {
	table, err := os.Open("/proc/net/tcp")
	if err != nil {
		return nil
	}
	defer table.Close()
	found, _ := listening(table)
	return found
}

// listening reads a table as /proc/net/tcp has it.
func listening(table io.Reader) (found []netip.AddrPort, err error) {
	lines := bufio.NewScanner(table)
	lines.Scan() // the names of the columns
	for n := 0; n < maxSockets && lines.Scan(); n++ {
		fields := strings.Fields(lines.Text())
		if len(fields) < 4 || fields[3] != tcpListen {
			continue
		}
		at, err := socketAddress(fields[1])
		if err != nil {
			return nil, err
		}
		if at.Addr() != dockerDNS {
			found = append(found, at)
		}
	}
	return found, lines.Err()
}

// socketAddress reads an address such as 0100007F:1F90, in 32-bit words of the machine's byte order.
func socketAddress(text string) (netip.AddrPort, error) {
	address, portText, _ := strings.Cut(text, ":")
	words, err := hex.DecodeString(address)
	port, portErr := strconv.ParseUint(portText, 16, 16)
	if err != nil || portErr != nil || len(words)%4 != 0 {
		return netip.AddrPort{}, fmt.Errorf("invalid socket address %q", text)
	}
	bytes := make([]byte, 0, len(words))
	for ; len(words) > 0; words = words[4:] {
		bytes = binary.NativeEndian.AppendUint32(bytes, binary.BigEndian.Uint32(words))
	}
	addr, ok := netip.AddrFromSlice(bytes)
	if !ok {
		return netip.AddrPort{}, fmt.Errorf("invalid socket address %q", text)
	}
	return netip.AddrPortFrom(addr.Unmap(), uint16(port)), nil
}
