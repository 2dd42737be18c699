//go:build e2e

// Package quiet runs browsers in a network namespace of its own.
package quiet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/chromedp/chromedp"

	"kiosc/cluster/wire"
)

// setup makes a network of nothing but this machine. Without an interface besides lo a browser is offline, and an
// address of IPv6 would change the network a second or two later, when the kernel has tested it.
const setup = `ip link set lo up
ip link add eth0 type veth peer name eth1
for name in eth0 eth1; do ip link set $name addrgenmode none; ip link set $name up; done
ip addr add 192.0.2.1/24 dev eth0`

// Network has the browser run in a network of its own. Chromium breaks off what it is loading, with
// ERR_NETWORK_CHANGED, when an interface of its network comes or goes, as they do with each container that any test
// starts. The way out is a SOCKS proxy, by which it reaches this machine and nothing else.
func Network() ([]chromedp.ExecAllocatorOption, error) {
	n, err := NewNamespace()
	if err != nil {
		return nil, err
	}
	return []chromedp.ExecAllocatorOption{chromedp.ModifyCmdFunc(n.Enter),
		chromedp.Flag("proxy-server", "socks5://"+n.Proxy.String()),
		chromedp.Flag("proxy-bypass-list", "<-loopback>")}, nil
}

// Namespace is the network of Network, for any browser. It lasts until the process exits.
type Namespace struct {
	// Proxy is the SOCKS proxy's address in the namespace. It accepts only host names.
	Proxy *net.TCPAddr
	file  *os.File
}

// Enter makes a command run in the namespace.
func (n *Namespace) Enter(cmd *exec.Cmd) {
	cmd.Args = append([]string{"nsenter", fmt.Sprintf("--net=/proc/%d/fd/%d", os.Getpid(), n.file.Fd())}, cmd.Args...)
	cmd.Path = "/usr/bin/nsenter"
}

// NewNamespace creates a namespace and starts its proxy.
func NewNamespace() (*Namespace, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("the browser gets a network of its own: run this test as root")
	}
	var namespace *os.File
	var proxy net.Listener
	made := make(chan error)
	go func() {
		// for ever, so that the thread ends with this goroutine: no other may come to this network
		runtime.LockOSThread()
		err := syscall.Unshare(syscall.CLONE_NEWNET)
		if err == nil {
			err = exec.Command("sh", "-ec", setup).Run()
		}
		if err == nil {
			namespace, err = os.Open("/proc/thread-self/ns/net")
		}
		if err == nil {
			proxy, err = net.Listen("tcp", "127.0.0.1:0")
		}
		made <- err
	}()
	if err := <-made; err != nil {
		return nil, fmt.Errorf("making a network for the browser: %w", err)
	}
	go func() {
		for {
			client, err := proxy.Accept()
			if err != nil {
				return
			}
			go lead(client)
		}
	}()
	return &Namespace{proxy.Addr().(*net.TCPAddr), namespace}, nil
}

// lead serves one connection of a browser as a SOCKS proxy of version 5, see RFC 1928.
func lead(client net.Conn) {
	server, err := socks(client)
	if err != nil {
		client.Close()
		return
	}
	wire.Splice(context.Background(), client, server)
}

func socks(client net.Conn) (server net.Conn, err error) {
	read := func(n int) []byte {
		piece := make([]byte, n)
		if err == nil {
			_, err = io.ReadFull(client, piece)
		}
		return piece
	}
	read(int(read(2)[1])) // the ways to log in, of which none is needed
	client.Write([]byte{5, 0})
	read(4)
	host := string(read(int(read(1)[0]))) // Chromium sends addresses as names, too
	port := read(2)
	if err == nil && host != "127.0.0.1" && !strings.HasSuffix(host, "localhost") {
		err = errors.New("that is on another machine")
	}
	if err == nil {
		server, err = net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(port[0])<<8|int(port[1]))))
	}
	answer := [10]byte{5, 0, 0, 1}
	if err != nil {
		answer[1] = 1
	}
	client.Write(answer[:])
	return server, err
}
