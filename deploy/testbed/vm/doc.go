// Package vm tests the Debian package on a booted Debian 13 server under QEMU: systemd with its sandbox, cgroup v2,
// systemd-networkd, host firewalls, reboots and power cuts. Run it with "make vm-test"; it is too slow for CI.
//
// Guests can reach only each other. The tests reach them through ports on 127.0.0.1, and install Kiosc with the
// commands in docs/install.md.
package vm
