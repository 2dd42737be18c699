package transfer

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"time"

	"kiosc/cluster/msg"
)

const (
	// FindResticEvery is how soon an installation or an upgrade of restic is noticed.
	FindResticEvery = 10 * time.Second

	// minResticMinor is the first version, 0.14, that reads the compressed repositories which later ones create.
	minResticMinor       = 14
	resticVersionTimeout = 10 * time.Second
)

// ResticCheck warns of an outdated restic in the PATH. The zero value is ready.
type ResticCheck struct {
	checked os.FileInfo
	warning atomic.Value // msg.Text
}

// Warning returns a node's warning as of the last Update, or "". It never blocks.
func (c *ResticCheck) Warning() msg.Text {
	warning, _ := c.warning.Load().(msg.Text)
	return warning
}

// Update runs restic if its file has changed. An unknown version is no reason to warn, because jobs report their own
// errors. Update must not be called concurrently.
func (c *ResticCheck) Update(ctx context.Context) {
	path, err := exec.LookPath("restic")
	if err != nil {
		return
	}
	file, err := os.Stat(path)
	if err != nil || c.checked != nil && os.SameFile(c.checked, file) && c.checked.ModTime().Equal(file.ModTime()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, resticVersionTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, "version")
	cmd.WaitDelay = time.Second
	out, _ := cmd.Output() // without output, the version is unknown
	if ctx.Err() != nil {
		return
	}
	var warning msg.Text
	var minor int
	if _, err := fmt.Sscanf(string(out), "restic 0.%d", &minor); err == nil && minor < minResticMinor {
		warning = msg.New("Snapshots need restic 0.%d or later, but %s is version 0.%d. Upgrade restic.",
			minResticMinor, path, minor)
	}
	c.checked = file
	c.warning.Store(warning)
}
