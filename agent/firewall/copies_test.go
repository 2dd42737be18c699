package firewall

import (
	"testing"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestCopies_RetryOnlyWhatCanSucceed(t *testing.T) {
	table := copyOf("br-test")
	for reason, due := range map[error]bool{
		nil:                                    false,
		errOutdated:                            true,
		&netlink.OpError{Err: unix.ENOBUFS}:    true,
		&netlink.OpError{Err: unix.EOPNOTSUPP}: false,
		&netlink.OpError{Err: unix.EINVAL}:     false,
	} {
		g := New("node")
		g.copies.state = map[nftables.Table]error{table: reason}
		require.Equal(t, due, g.copies.due(table), "%v", reason)
		require.Equal(t, reason, g.Unguarded())
	}
}
