package engine

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"kiosc/cluster/datamount"
	"kiosc/cluster/msg"
)

// accessRemedy says how to give the agent access to a directory.
func accessRemedy(dir string) msg.Text {
	return cmp.Or(sandboxRemedy(dir), "Grant the agent's user execute permission on the parent directories.")
}

// sandboxRemedy is empty unless a directive of the agent's systemd unit hides dir.
func sandboxRemedy(dir string) msg.Text {
	if os.Getenv("INVOCATION_ID") == "" {
		return ""
	}
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return "" // the caller reports its own error without this detail
	}
	return remedyForMounts(string(mounts), dir)
}

// remedyForMounts recognizes the mounts with which systemd covers directories.
func remedyForMounts(mountinfo, dir string) msg.Text {
	for line := range strings.Lines(mountinfo) {
		fields := strings.Fields(line)
		if len(fields) < 5 || !datamount.Source(dir).Within(datamount.Source(fields[4])) {
			continue
		}
		switch root, at := fields[3], fields[4]; {
		case strings.Contains(root, "/systemd/inaccessible/") &&
			slices.Contains([]string{"/home", "/root", "/run/user"}, at):
			return msg.New("The agent's systemd unit hides %s. Run systemctl edit kiosc-agent, add "+
				"ProtectHome=read-only under [Service], and restart the agent.", at)
		case strings.Contains(root, "/systemd-private-"):
			return msg.New("The agent's systemd unit has a private %s (PrivateTmp=). Use another directory.", at)
		}
	}
	return ""
}
