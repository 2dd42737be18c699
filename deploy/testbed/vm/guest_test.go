//go:build vm

package vm_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"

	"kiosc/deploy/testbed"
)

// patience bounds each command and each wait. An emulated CPU is ten to fifty times slower than a real one.
const patience = 10 * time.Minute

var hold = flag.Bool("hold", false, "after a failure, keep the guests running until Ctrl-C")

// buildImage returns the directory that the script "image" fills, once for each version of the script.
var buildImage = sync.OnceValues(func() (string, error) {
	script, err := os.ReadFile("image")
	cache, cacheErr := os.UserCacheDir()
	if err := errors.Join(err, cacheErr); err != nil {
		return "", err
	}
	sum := sha256.Sum256(script)
	dir := filepath.Join(cache, "kiosc-testbed", fmt.Sprintf("vm-%x", sum[:6]))
	if out, err := exec.Command("./image", dir).CombinedOutput(); err != nil {
		return "", fmt.Errorf("building the server image: %w: %s", err, out)
	}
	return dir, nil
})

// guest is a virtual machine. Its methods take the test, because subtests share it.
type guest struct {
	name, image, dir string
	// number is 1 or 2, and selects the address 10.0.3.N on the LAN between the guests.
	number int
	// lan are the loopback addresses that carry the frames of that LAN: this guest's, then its peer's.
	lan [2]string
	// forwards are the loopback addresses of the guest's ports.
	forwards map[string]string

	qemu   *exec.Cmd
	exited chan struct{}
	shell  *ssh.Client
}

// newGuest boots a new server, with the files of the directory payload in /root.
func newGuest(t *testing.T, name string, number int, lan [2]string, payload string) *guest {
	t.Helper()
	image, err := buildImage()
	require.NoError(t, err)
	g := &guest{name: name, image: image, dir: t.TempDir(), number: number, lan: lan, forwards: map[string]string{}}
	for _, port := range []string{"22", "443", "1443"} {
		g.forwards[port] = testbed.FreeAddr(t)
	}
	local(t, "qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", filepath.Join(image, "disk"), g.file("disk"))
	local(t, "tar", "-C", payload, "--owner=0", "--group=0", "-cf", g.file("payload"), ".")
	t.Cleanup(func() {
		if t.Failed() {
			g.debug(t)
		}
		g.cutPower()
	})
	g.boot(t)
	g.run(t, "tar --no-overwrite-dir -xmf /dev/vdb")
	return g
}

func (g *guest) file(name string) string { return filepath.Join(g.dir, name) }

// local runs a program on this machine.
func local(t *testing.T, program string, args ...string) {
	t.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	require.NoError(t, err, "%s: %s", program, out)
}

func accelerator() []string {
	if kvm, err := os.OpenFile("/dev/kvm", os.O_RDWR, 0); err == nil && runtime.GOARCH == "amd64" {
		kvm.Close()
		return []string{"-accel", "kvm", "-cpu", "host"}
	}
	// With -icount, the guest's clock counts instructions, so a busy machine trips no timeout in the guest.
	return []string{"-accel", "tcg,tb-size=1024", "-icount", "shift=0,sleep=on"}
}

// fastBoot are kernel parameters that save time under emulation. Docker loads its AppArmor profile itself.
const fastBoot = "mitigations=off norandmaps init_on_alloc=0 cryptomgr.notests systemd.ssh_auto=no " +
	"systemd.getty_auto=no systemd.mask=apparmor.service systemd.mask=modprobe@.service"

func (g *guest) boot(t *testing.T) {
	t.Helper()
	// restrict=on drops all that the guest sends, except on forwarded connections.
	uplink := "user,model=virtio-net-pci,mac=52:54:00:00:02:0f,restrict=on"
	for port, addr := range g.forwards {
		uplink += ",hostfwd=tcp:" + addr + "-:" + port
	}
	lan := fmt.Sprintf("socket,model=virtio-net-pci,mac=52:54:00:00:03:0%d,localaddr=%s,udp=%s", g.number, g.lan[0],
		g.lan[1])
	g.qemu = exec.Command("qemu-system-x86_64", append(accelerator(),
		"-m", "3072", "-nodefaults", "-display", "none", "-no-reboot", "-serial", "file:"+g.file("console"),
		"-kernel", filepath.Join(g.image, "kernel"), "-initrd", filepath.Join(g.image, "initrd"),
		"-append", "root=/dev/vda ro console=ttyS0 quiet systemd.hostname="+g.name+" "+fastBoot,
		"-drive", "if=virtio,file="+g.file("disk"), "-drive", "if=virtio,format=raw,readonly=on,file="+g.file("payload"),
		"-device", "virtio-rng-pci", "-nic", lan, "-nic", uplink)...)
	g.qemu.Stderr = os.Stderr
	g.qemu.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	require.NoError(t, g.qemu.Start())
	g.exited = make(chan struct{})
	go func() {
		defer close(g.exited)
		_ = g.qemu.Wait()
	}()
	eventually(t, g.connect)
	g.run(t, "systemctl is-system-running --wait || { systemctl --failed; false; }")
}

func (g *guest) connect() error {
	private, err := os.ReadFile(filepath.Join(g.image, "key"))
	public, publicErr := os.ReadFile(filepath.Join(g.image, "host.pub"))
	if err := errors.Join(err, publicErr); err != nil {
		return err
	}
	key, err := ssh.ParsePrivateKey(private)
	hostKey, _, _, _, hostErr := ssh.ParseAuthorizedKey(public)
	if err := errors.Join(err, hostErr); err != nil {
		return err
	}
	conn, err := net.DialTimeout("tcp", g.forwards["22"], time.Minute)
	if err != nil {
		return err
	}
	timeout := time.AfterFunc(20*time.Second, func() { conn.Close() })
	defer timeout.Stop()
	session, channels, requests, err := ssh.NewClientConn(conn, g.name, &ssh.ClientConfig{
		User: "root", Auth: []ssh.AuthMethod{ssh.PublicKeys(key)},
		HostKeyCallback: ssh.FixedHostKey(hostKey), HostKeyAlgorithms: []string{hostKey.Type()},
	})
	if err != nil {
		return fmt.Errorf("connecting to %s: %w", g.name, err)
	}
	g.shell = ssh.NewClient(session, channels, requests)
	return nil
}

// cutPower loses the guest's page cache. What the guest has flushed is in the disk's file.
func (g *guest) cutPower() {
	if g.exited != nil {
		_ = g.qemu.Process.Kill()
		<-g.exited
	}
}

func (g *guest) reboot(t *testing.T) {
	t.Helper()
	g.try("systemctl reboot") // the connection may close before the command exits
	select {
	case <-g.exited:
	case <-time.After(patience):
		t.Fatal("the guest did not shut down")
	}
	g.boot(t)
}

// result is the outcome of a script. Its code is -1 if the script did not finish.
type result struct {
	stdout, stderr string
	code           int
}

func (r result) String() string { return r.stdout + r.stderr }

// try runs a script as root, which stops at the first failing command.
func (g *guest) try(script string) result {
	if g.shell == nil {
		return result{stderr: "no SSH connection", code: -1}
	}
	shell := g.shell
	timeout := time.AfterFunc(patience, func() { shell.Close() })
	defer timeout.Stop()
	session, err := shell.NewSession()
	if err != nil {
		return result{stderr: err.Error(), code: -1}
	}
	defer session.Close()
	var stdout, stderr bytes.Buffer
	session.Stdout, session.Stderr = &stdout, &stderr
	code := 0
	if err = session.Run("set -e; export DEBIAN_FRONTEND=noninteractive\n" + script); err != nil {
		code = -1
		if exit, ok := errors.AsType[*ssh.ExitError](err); ok {
			code = exit.ExitStatus()
		}
	}
	return result{stdout.String(), stderr.String(), code}
}

// run returns the standard output of a script that must succeed.
func (g *guest) run(t *testing.T, script string) string {
	t.Helper()
	began := time.Now()
	r := g.try(script)
	first, _, _ := strings.Cut(script, "\n")
	t.Logf("%s %s# %s (%.0f s)\n%s", began.Format(time.TimeOnly), g.name, first, time.Since(began).Seconds(), r.stderr)
	require.Zero(t, r.code, r.String())
	return strings.TrimSpace(r.stdout)
}

// setClock corrects the clock, which falls behind while an emulated CPU is busy.
func (g *guest) setClock(t *testing.T) {
	t.Helper()
	g.run(t, fmt.Sprintf("date --set @%d", time.Now().Unix()))
}

func (g *guest) debug(t *testing.T) {
	console, _ := os.ReadFile(g.file("console"))
	t.Logf("console of %s:\n%s\njournal:\n%s", g.name, console,
		g.try("journalctl --lines 150 --unit kiosc-manager --unit kiosc-agent"))
	if *hold {
		t.Logf("to log in: ssh -i %s/key ssh://root@%s", g.image, g.forwards["22"])
		interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt)
		defer stop()
		<-interrupted.Done()
	}
}

// eventually polls until check succeeds. It polls slowly, because each check competes for the guest's CPU.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	ticker := time.NewTicker(2 * time.Second)
	defer ticker.Stop()
	var last string
	for err := check(); err != nil; err = check() {
		if err.Error() != last {
			last = err.Error()
			t.Logf("waiting: %.600s", last)
		}
		require.True(t, time.Now().Before(deadline), "still after %s: %v", patience, err)
		<-ticker.C
	}
}
