package restic

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"kiosc/agent/helper"
	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

const (
	// A restore leaves a twentieth of the disk free, up to maxReserve, and checks that every watchEvery.
	maxReserve = 1 << 30
	watchEvery = 200 * time.Millisecond
)

var errDiskFull = msg.Error("the Docker host has too little disk space for the snapshot")

func restore(conn *helper.Conn, args []string) error {
	size, err := strconv.ParseInt(args[1], 10, 64)
	if err != nil {
		return err
	}
	selected, partial, err := selection(args[0])
	if err != nil {
		return err
	}
	command := append([]string{"restore", "--no-lock", "--quiet", "--target=/"}, selected...)
	if help, _ := exec.Command("restic", "restore", "--help").Output(); bytes.Contains(help, []byte("--sparse")) {
		command, size = append(command, "--sparse"), 0 // since restic 0.15
	}
	if size > usableSpace() {
		return errDiskFull
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	go watchDisk(ctx, cancel)
	var said messages
	forbidden, onlyForbidden := 0, false
	err = run(ctx, conn, func(line string) {
		// The helper may not create device nodes or trusted attributes, and the rest must not be lost for them.
		if strings.HasPrefix(line, "ignoring error for ") && strings.HasSuffix(line, "operation not permitted") {
			forbidden++
			return
		}
		onlyForbidden = onlyForbidden || line == fmt.Sprintf("Fatal: There were %d errors", forbidden)
		said.add(line)
	}, command...)
	if err != nil && !onlyForbidden {
		if partial && exitCode(err) != 0 {
			return errPath
		}
		return said.explain("restore", err)
	}
	volume, err := os.Open(transfer.SnapshotPath)
	if err != nil {
		return err
	}
	defer volume.Close()
	return unix.Syncfs(int(volume.Fd()))
}

func usableSpace() int64 {
	var disk unix.Statfs_t
	if unix.Statfs(transfer.SnapshotPath, &disk) != nil {
		return 0
	}
	return int64(disk.Bavail)*disk.Frsize - min(int64(disk.Blocks)*disk.Frsize/20, maxReserve)
}

func watchDisk(ctx context.Context, cancel context.CancelCauseFunc) {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for usableSpace() >= 0 {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
	cancel(errDiskFull)
}
