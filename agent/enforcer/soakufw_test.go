//go:build soak

package enforcer

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// ufwPackage names the directory with the package, because the namespace has no way to download it.
const ufwPackage = "KIOSC_TEST_UFW"

// installUfw unpacks Debian's package over /etc and /usr, in the test's mount namespace only.
func (h *host) installUfw() {
	h.shell(`cd ` + h.dir + `; mkdir ufw; mount -t tmpfs none ufw; cd ufw
		dpkg -x "$` + ufwPackage + `"/ufw_*.deb files
		cp -r files/lib files/usr/
		cp files/usr/share/ufw/iptables/*.rules files/usr/share/ufw/ufw.conf files/etc/ufw/
		sed -i 's/^IPT_SYSCTL=.*/IPT_SYSCTL=/; s/^DEFAULT_FORWARD_POLICY=.*/DEFAULT_FORWARD_POLICY="ACCEPT"/' \
			files/etc/default/ufw
		for dir in etc usr; do
			mkdir $dir; mount -t overlay -o lowerdir=/$dir,upperdir=files/$dir,workdir=$dir none /$dir
		done
		mount -t tmpfs none /run/lock; echo 'LOGLEVEL=off' >>/etc/ufw/ufw.conf`)
	h.Cleanup(func() { h.shell("umount -l " + h.dir + "/ufw") })
}

func TestSoakUfw_InEveryOrderWithNetworkdAndNftables(t *testing.T) {
	if os.Getenv(ufwPackage) == "" {
		download := exec.Command("apt-get", "download", "ufw")
		download.Dir = t.TempDir()
		out, err := download.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.NoError(t, os.Setenv(ufwPackage, download.Dir))
	}
	h := onHost(t)
	if h == nil {
		return
	}
	h.installUfw()
	h.set(server + allowedPort + ", " + manager)
	h.protectHost()
	h.shell("ufw --force enable")
	commands := h.probe()
	require.Equal(t, "ufw allow from 10.1.0.0/16 to any port 8080 proto tcp && "+
		"ufw allow from 10.1.0.0/16 to any port 8053 proto udp", commands)
	h.shell(commands)
	require.Empty(t, h.probe())

	arrived := h.flood(server+allowedPort, server+forbiddenPort, other+allowedPort, manager+allowedPort,
		"10.1.0.1"+allowedPort)
	steps := []func(){
		h.restartNetworkd,
		func() { h.shell("nft flush ruleset") },
		func() { h.shell("ufw --force enable; ufw reload; ufw disable") },
	}
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		for _, i := range order {
			steps[i]()
		}
	}
	require.Empty(t, arrived())
}
