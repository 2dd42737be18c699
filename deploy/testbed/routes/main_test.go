//go:build e2e

package routes_test

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"kiosc/deploy/testbed"
)

// isolate prepares the namespaces. An empty resolv.conf keeps DNS queries on loopback, too. The data directories are in
// memory, because thousands of writes would otherwise each wait for the disk.
const isolate = `ip link set lo up && mount --bind /dev/null /etc/resolv.conf && mount -t tmpfs tmpfs /dev/shm &&
	TMPDIR=/dev/shm NO_PROXY='*' TESTBED_ISOLATED=true exec "$@"`

// TestMain runs the tests in a network namespace that has only loopback, so that no value in a URL or host field can
// reach anything but the tests' own servers.
func TestMain(m *testing.M) {
	if os.Getenv("TESTBED_ISOLATED") != "" {
		os.Exit(m.Run())
	}
	for _, commit := range []string{testbed.Release090, testbed.LatestRelease} {
		if err := testbed.FetchModules(commit); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	args := []string{"unshare", "--net", "--mount"}
	if os.Getuid() != 0 {
		args = append(args, "--map-root-user")
	}
	unshare, err := exec.LookPath(args[0])
	if err == nil {
		err = syscall.Exec(unshare, append(append(args, "sh", "-c", isolate, "sh"), os.Args...), os.Environ())
	}
	fmt.Fprintln(os.Stderr, "creating a network namespace:", err)
	os.Exit(1)
}
