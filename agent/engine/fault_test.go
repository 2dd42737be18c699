package engine_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
)

// TestIsHostFault has what Docker 20.10 to 28 say.
func TestIsHostFault(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"failed to register layer: Error processing tar file(exit status 1): write /usr/lib/x.so: no space left on " +
			"device",
		"Error response from daemon: mkdir /var/lib/docker/overlay2/2f: no space left on device",
		"could not find an available, non-overlapping IPv4 address pool among the defaults to assign to the network",
		"all predefined address pools have been fully subnetted",
		"failed to create endpoint x on network y: no available IPv4 addresses on this network's address pools: " +
			"kiosc-1 (2f)",
		"driver failed programming external connectivity on endpoint x:  (iptables failed: iptables --wait -t nat -A " +
			"DOCKER: exit status 4)",
		"connection error: desc = \"transport: error while dialing: dial unix /run/containerd/containerd.sock: " +
			"connect: connection refused\"",
		"failed to create shim task: OCI runtime create failed: runc create failed: unable to start container " +
			"process: can't copy bootstrap data to pipe: write init-p: cannot allocate memory: unknown",
	} {
		require.True(t, engine.IsHostFault(errors.New(text)), text)
	}
	for _, text := range []string{
		"failed to create shim task: OCI runtime create failed: runc create failed: unable to start container " +
			"process: exec: \"nope\": executable file not found in $PATH: unknown",
		"the image kiosc/nope:1 was not found in its registry; check the image name and tag (manifest unknown)",
		"the registry of the image x/y:1 is unreachable from this Docker host (dial tcp: lookup x: no such host)",
		"unable to find user nobody9: no matching entries in passwd file",
		"this Docker host has no GPU that Docker can use; select a GPU host with a placement constraint such as " +
			"node.labels.gpu == true",
	} {
		require.False(t, engine.IsHostFault(errors.New(text)), text)
	}
	require.False(t, engine.IsHostFault(nil))
}
