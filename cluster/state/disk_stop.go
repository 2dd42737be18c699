package state

import (
	"errors"
	"strconv"
	"time"

	"kiosc/cluster/msg"
)

// The kinds of notifications about disk space.
const (
	NoticeDiskWarning NoticeKind = "disk_warning" // a volume or a writable layer is near or over its limit
	NoticeDiskStop    NoticeKind = "disk_stop"    // an app was stopped because of its disk usage
)

// DiskStop marks a stop because of disk usage. It leaves the instance failed, and nothing starts it again.
type DiskStop struct {
	// Generation is that of the stop. The mark has no effect on later actions.
	Generation uint64
	Reason     msg.Text
	// Discard removes the Docker container, which frees its writable layer.
	Discard bool `cbor:",omitempty"`
}

// StoppedForDisk reports whether the instance's last action is a stop because of its disk usage.
func (in *Instance) StoppedForDisk() bool {
	return in.DiskStop != nil && in.DiskStop.Generation == in.Status.Generation && in.Status.Action == Stop
}

// ShowsDiskStop reports whether Reason is that of a stop because of disk usage, which any visitor may read.
func (in *Instance) ShowsDiskStop() bool {
	return in.StoppedForDisk() && in.Status.State == Failed && in.Status.Reason == in.DiskStop.Reason.String()
}

// DiscardsLayer reports whether the instance's stop also removes its Docker container.
func (in *Instance) DiscardsLayer() bool { return in.StoppedForDisk() && in.DiskStop.Discard }

// vacates reports whether the pending action already removes the Docker container.
func (in *Instance) vacates() bool {
	return in.Status.Pending() && (in.Status.Action == Delete || in.Status.Action == Move)
}

// stopForDisk applies to any instance, in any state. MaxPending does not apply, because the disk cannot wait.
func (in *Instance) stopForDisk(tx *Tx, reason msg.Text, discard bool, at time.Time) error {
	if in.Status.Pending() {
		if err := endAction(tx, in, EventCancel, at); err != nil {
			return err
		}
	}
	in.goal(Stop, "", at)
	in.Status.Retries, in.DiskStop = 0, &DiskStop{Generation: in.Status.Generation, Reason: reason, Discard: discard}
	e := in.Event(eventID("disk", in.ID, strconv.FormatUint(in.Status.Generation, 10), at.Format(time.RFC3339Nano)),
		"container_disk_stop", tx.worded(msg.New("stop app {container} because of its disk usage. %s", reason)), at)
	e.Status = EventOK
	line := LogEntry{Time: at, Level: Severe, Process: ProcessTask, Text: reason.String()}
	return errors.Join(tx.record(e), in.log(tx, line), in.execute(tx, false))
}

// endDiskStop shows a completed stop as a failure, so that every page and client reports its reason.
func (in *Instance) endDiskStop(tx *Tx) {
	if in.StoppedForDisk() && in.Status.State != Failed {
		in.Status.State = Failed
		in.explain(tx, in.DiskStop.Reason)
	}
}

// react notifies the owner, writes to the log, and stops the writers if necessary.
func (c *sizeChange) react(tx *Tx, at time.Time) error {
	switch {
	case c.news == sizeUnremarkable:
		return nil
	case c.volume == nil:
		return c.reactToLayer(tx, &c.writers[0], at)
	}
	stopped := false
	for _, writer := range c.writers {
		in, ok, err := tx.Instance(writer.ID) // the previous stop may have changed its pool
		if err == nil && ok && c.news >= sizeGrown && !in.vacates() {
			path, _ := in.mountOf(c.volume.VolumeRef)
			stopped, err = true, in.stopForDisk(tx, c.volumeText(path, true), false, at)
		}
		if err != nil {
			return err
		}
	}
	if stopped {
		return tx.notifyVolumeOwner(NoticeDiskStop, c.volume, c.volumeText(c.volume.label(), true), at)
	}
	return tx.Volumes().notify(NoticeDiskWarning, c.volume, c.volumeText(c.volume.label(), false), at)
}

// volumeText describes the news of a volume, which is named by its label or its path.
func (c *sizeChange) volumeText(name string, stopped bool) msg.Text {
	size, limit := msg.Bytes(c.next.Bytes), msg.Bytes(c.limit)
	var text msg.Text
	switch c.news {
	case sizeNearLimit:
		return msg.New("The volume %s uses %s of its limit of %s. Delete files that you no longer need.", name, size,
			limit)
	case sizeOverLimit:
		return msg.New("The volume %s uses %s, which exceeds its limit of %s. Delete files, or the app will be "+
			"stopped when the volume grows further.", name, size, limit)
	case sizeGrown:
		text = msg.New("The volume %s has kept growing past its limit of %s, to %s.", name, limit, size)
	default:
		text = msg.New("The volume %s has grown to %s and nearly filled the disk of its Docker host.", name, size)
	}
	if stopped {
		text = msg.Join(" ", text, "The app was stopped.")
	}
	switch strikes := c.next.Strikes; {
	case strikes >= strikesForNoStart:
		return msg.Join(" ", text, "Export the volume and import a smaller archive, delete it, or ask for more space.")
	case strikes >= strikesForNoWrites:
		return msg.Join(" ", text, "Start the app, delete files and restart it. Until then, it cannot write to files.")
	case strikes >= strikesForSmallFiles:
		return msg.Join(" ", text, msg.New("Start the app, delete files and restart it. Until then, it cannot write "+
			"files larger than %s.", msg.Bytes(cleanupFileSize)))
	}
	return msg.Join(" ", text, "Start the app and delete files. It keeps running as long as the volume does not grow.")
}

func (c *sizeChange) reactToLayer(tx *Tx, in *Instance, at time.Time) (err error) {
	text := c.layerText()
	n := in.notice(NoticeDiskWarning, text, at)
	if c.news >= sizeGrown {
		n.Kind, err = NoticeDiskStop, in.stopForDisk(tx, text, true, at)
	} else {
		err = in.log(tx, LogEntry{Time: at, Level: Warning, Process: ProcessTask, Text: n.Reason})
	}
	if in.Visitor != "" && tx.raw(bucketUsers, []byte(in.Visitor)) != nil {
		n.Project = "" // so that it also reaches guests and users who have muted the project
		return errors.Join(err, tx.notify(n, []string{in.Visitor}))
	}
	return errors.Join(err, tx.notifyProject(n))
}

func (c *sizeChange) layerText() msg.Text {
	size, limit := msg.Bytes(c.next.Bytes), msg.Bytes(c.limit)
	const remedy msg.Text = "The app was stopped and these files were discarded. Start it again, and keep large " +
		"files in a volume."
	switch c.news {
	case sizeNearLimit:
		return msg.New("The app's files outside volumes use %s of their limit of %s. Delete files, or move them to a "+
			"volume.", size, limit)
	case sizeOverLimit:
		return msg.New("The app's files outside volumes use %s, which exceeds their limit of %s. If they grow "+
			"further, the app will be stopped and they will be discarded.", size, limit)
	case sizeGrown:
		return msg.New("The app's files outside volumes have kept growing past their limit of %s, to %s. %s", limit,
			size, remedy)
	}
	return msg.New("The app's files outside volumes have grown to %s and nearly filled the disk of its Docker host. %s",
		size, remedy)
}
