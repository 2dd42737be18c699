package webui

import (
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
)

// maxDrainRows limits the volumes that are listed for one host.
const maxDrainRows = 20

// drainProgress shows the volumes that have yet to leave the hosts that are being drained.
type drainProgress struct {
	Hosts []drainHost
}

type drainHost struct {
	Name    string
	Summary msg.Text
	Volumes []drainVolume
	More    int
}

type drainVolume struct {
	volumeEntry
	// Note says why the volume cannot move, or why its last move failed.
	Note msg.Text
}

func (d drainProgress) pieces() (from localized, rows, parts []piece) {
	return adminNodesTemplate, nil, []piece{{"drain", "drain", d}}
}

func (drainProgress) showsHosts() {}

func (ui *UI) drainProgress(*request) (lister, error) {
	return func(a auth.Actor) (liveContent, error) { return ui.drains(a, "") }, nil
}

// drains returns the progress of one host, or of all if node is empty.
func (ui *UI) drains(a auth.Actor, node string) (d drainProgress, err error) {
	drains, err := ui.svc.Volumes.Drains(a)
	for _, drain := range drains {
		if node != "" && drain.Host.ID != node {
			continue
		}
		host := drainHost{Name: drain.Host.Name, Summary: "No volumes remain on this host."}
		if n := len(drain.Volumes); n > 0 {
			host.Summary = msg.Plural(n, "%d volume is still on this host.", "%d volumes are still on this host.")
			host.More = max(0, n-maxDrainRows)
		}
		if drain.Conflicts > 0 {
			host.Summary = msg.Join(" ", host.Summary, msg.Plural(drain.Conflicts,
				"%d conflicting copy stays until its owner discards it.",
				"%d conflicting copies stay until their owners discard them."))
		}
		for _, v := range drain.Volumes[:len(drain.Volumes)-host.More] {
			row := drainVolume{ui.volumeEntry(&v), v.CannotMove}
			if row.Note == "" && v.Transfer != nil {
				row.Note = v.Transfer.Error
			}
			host.Volumes = append(host.Volumes, row)
		}
		d.Hosts = append(d.Hosts, host)
	}
	return d, err
}
