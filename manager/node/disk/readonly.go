package disk

import (
	"errors"
	"syscall"

	"kiosc/cluster/msg"
)

// SandboxAdvice explains how to let the manager write to dir, if err reports a read-only file system. That is how the
// systemd unit's sandbox presents every directory but the manager's own.
func SandboxAdvice(err error, dir string) msg.Text {
	if !errors.Is(err, syscall.EROFS) {
		return ""
	}
	return msg.New("Under systemd, create the directory, run \"systemctl edit kiosc-manager\", add "+
		"ReadWritePaths=%s under [Service], and restart the manager.", dir)
}
