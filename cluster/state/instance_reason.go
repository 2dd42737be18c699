package state

import (
	"github.com/docker/go-units"

	"kiosc/cluster/msg"
)

// OutOfMemory is what is known of an app that was ended because of its memory, in bytes.
type OutOfMemory struct {
	Limit int64  // of the Docker container; 0 for none, where the Docker host itself had no more
	Peak  uint64 // the most that was measured; 0 where nothing was
	// Likely means that the app got a SIGKILL of unknown origin. It needs Level7.
	Likely bool `cbor:",omitempty"`
}

// text says what happened and what to do.
func (o *OutOfMemory) text() msg.Text {
	limit, peak := memoryText(float64(o.Limit)), memoryText(float64(o.Peak))
	switch {
	case o.Likely:
		return o.likelyText(limit, peak)
	case o.Limit > 0 && o.Peak > 0:
		return msg.New("The app ran out of memory and was killed. Its limit is %s, and its last measured peak was %s. "+
			"Raise the app's memory limit, or reduce its memory usage.", limit, peak)
	case o.Limit > 0:
		return msg.New("The app ran out of memory and was killed. Its limit is %s. Raise the app's memory limit, or "+
			"reduce its memory usage.", limit)
	case o.Peak > 0:
		return msg.New("The app ran out of memory and was killed. It has no limit, but its Docker host had no free "+
			"memory. Its last measured peak was %s. Set a memory reservation for the app, or reduce its memory "+
			"usage.", peak)
	}
	return "The app ran out of memory and was killed. It has no limit, but its Docker host had no free memory. Set a " +
		"memory reservation for the app, or reduce its memory usage."
}

func (o *OutOfMemory) likelyText(limit, peak string) msg.Text {
	var usage, remedy msg.Text = "", "Raise the app's memory limit, or reduce its memory usage."
	switch {
	case o.Limit > 0 && o.Peak > 0:
		usage = msg.New("Its limit is %s, and its last measured peak was %s.", limit, peak)
	case o.Limit > 0:
		usage = msg.New("Its limit is %s.", limit)
	case o.Peak > 0:
		usage = msg.New("Its last measured peak was %s.", peak)
	}
	if o.Limit <= 0 {
		remedy = "It has no limit, so its Docker host may have had no free memory. Set a memory reservation for the " +
			"app, or reduce its memory usage."
	}
	return msg.New("The app was killed (exit code 137), probably because it ran out of memory. %s",
		msg.Join(" ", usage, remedy))
}

// memoryText is for texts that are part of the state: all managers have to write the same, whatever their version has
// in package human.
func memoryText(bytes float64) string {
	return units.CustomSize("%.4g %s", bytes, 1024, []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB"})
}

// lastError is what Docker or, if that says nothing, Kiosc has said last of an action that failed.
func lastError(lines []LogEntry) (text string) {
	byDocker := false
	for _, line := range lines {
		if line.Level == Severe && (line.Process == ProcessDocker || !byDocker) {
			text, byDocker = line.Text, line.Process == ProcessDocker
		}
	}
	return text
}

// explain keeps why a container isn't what it should be. Managers from before feature level 3 know no reasons.
func (in *Instance) explain(tx *Tx, reason msg.Text) {
	if tx.FeatureLevel() >= Level3 {
		in.Status.Reason, in.Status.ReasonMsg = reason.String(), tx.message(reason.String(), reason)
	}
}
