package testbed

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// The ports that FreeAddr gives are below those that Linux gives to connections: one of these could take the port
// before its program begins, or while it is being restarted.
const (
	firstPort = 20_000
	endPorts  = 32_000
	// appDistance is how far above its web port a manager serves apps. Those ports are never given.
	appDistance = 1000
)

// given are the ports that were given already, each with the file whose lock keeps the tests of other packages, which
// run at the same time, from it. Locks end with the process.
var given sync.Map

// FreeAddr is an address of 127.0.0.1 for a program that begins later.
func FreeAddr(t testing.TB) string {
	t.Helper()
	for range endPorts - firstPort {
		port := firstPort + rand.IntN(endPorts-firstPort)
		if (port-firstPort)/appDistance%2 == 1 {
			continue
		}
		lock, err := lockPort(port)
		if err != nil {
			continue
		}
		addr := fmt.Sprintf("127.0.0.1:%d", port)
		if l, err := net.Listen("tcp", addr); err == nil {
			l.Close()
			given.Store(port, lock)
			return addr
		}
		lock.Close()
	}
	t.Fatal("no port of 127.0.0.1 is free")
	return ""
}

// SingleOrigin is the setting with which a new site serves apps from the origin of its pages, as an upgraded site does.
const SingleOrigin = "KIOSC_SEPARATE_APP_ORIGIN=false"

// AppAddr returns where a new site serves apps, for the host:port or the origin of its pages.
func AppAddr(site string) string {
	colon := strings.LastIndexByte(site, ':')
	port, _ := strconv.Atoi(site[colon+1:])
	return site[:colon+1] + strconv.Itoa(port+appDistance)
}

// lockPort fails where this or another process has the port.
func lockPort(port int) (*os.File, error) {
	dir := filepath.Join(os.TempDir(), "kiosc-test-ports")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(dir, strconv.Itoa(port)), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}
