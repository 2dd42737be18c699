package engine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRemedyForMounts(t *testing.T) {
	const mounts = `1 0 8:1 / / ro - ext4 /dev/sda1 rw
2 1 0:25 /systemd/inaccessible/dir /home ro - tmpfs tmpfs rw
3 1 8:1 /var/tmp/systemd-private-0a-kiosc-agent.service-x/tmp /var/tmp rw - ext4 /dev/sda1 rw
`
	require.Contains(t, remedyForMounts(mounts, "/home/lab/data").String(), "ProtectHome=read-only")
	require.Contains(t, remedyForMounts(mounts, "/var/tmp/data").String(), "private /var/tmp")
	require.Empty(t, remedyForMounts(mounts, "/homes/data"))
}
