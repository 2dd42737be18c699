package testbed

import (
	"fmt"
	"os"
	"runtime"
	"strings"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// InNetwork calls open in a machine's network namespace. The sockets that it opens stay there.
func (m *Machines) InNetwork(name string, open func() error) {
	m.Helper()
	prefix := strings.ReplaceAll(strings.TrimSuffix(m.IP(Root), ".1"), ".", "-")
	namespace, err := os.Open(fmt.Sprintf("/run/netns/kiosc-%s-%s", prefix, name))
	require.NoError(m, err)
	defer namespace.Close()
	failed := make(chan error)
	go func() {
		runtime.LockOSThread()
		failed <- inNamespace(namespace, open)
	}()
	require.NoError(m, <-failed)
}

// inNamespace switches back afterwards: the main thread outlives its goroutine, and "hosts down" kills every process
// whose main thread is in a machine's namespace.
func inNamespace(namespace *os.File, open func() error) error {
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer own.Close()
	if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		return err
	}
	defer unix.Setns(int(own.Fd()), unix.CLONE_NEWNET)
	return open()
}
