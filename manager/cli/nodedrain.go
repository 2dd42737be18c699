package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"kiosc/manager/client"
)

// maxDrainLines limits the volumes in one progress report.
const maxDrainLines = 10

// drainVolumes is the data on a host that is being drained.
type drainVolumes struct {
	host      string
	current   []client.Volume
	conflicts []client.Volume
}

func (c *connection) drainVolumes(ctx context.Context, n client.NodeStatus) (drainVolumes, error) {
	d := drainVolumes{host: plain(n.Name)}
	if len(n.Volumes) == 0 {
		return d, nil
	}
	all, err := c.Volumes(ctx, client.VolumeFilter{Host: n.ID})
	if client.IsNotFound(err) { // an older manager, which moves no volumes
		return d, nil
	}
	for _, v := range all {
		if slices.ContainsFunc(v.Conflicts, func(c client.VolumeConflict) bool { return c.HostID == n.ID }) {
			d.conflicts = append(d.conflicts, v)
		} else {
			d.current = append(d.current, v)
		}
	}
	return d, err
}

func moving(v client.Volume) bool {
	return v.Transfer != nil && v.Transfer.Outcome == client.OutcomePending
}

// pending reports whether the drain must wait. The leader queues a limited number of moves, so the volumes without one
// share the fate of those that stay.
func (d drainVolumes) pending() bool {
	if slices.ContainsFunc(d.current, func(v client.Volume) bool { return v.Stays }) {
		return slices.ContainsFunc(d.current, func(v client.Volume) bool { return !v.Stays && moving(v) })
	}
	return len(d.current) > 0
}

func (d drainVolumes) progress() string {
	if len(d.current) == 0 {
		return ""
	}
	var lines []string
	for _, v := range d.current {
		switch t := v.Transfer; {
		case v.CannotMove != "":
			lines = append(lines, volumeLine(v, "cannot move: "+v.CannotMove))
		case moving(v) && t.To != "":
			lines = slices.Insert(lines, 0, volumeLine(v, "to "+t.To+": "+transferProgress(*t)))
		case moving(v):
			lines = append(lines, volumeLine(v, t.Step))
		case t != nil && t.Error != "":
			lines = slices.Insert(lines, 0, volumeLine(v, "the move failed and will be retried: "+t.Error))
		}
	}
	return fmt.Sprintf("Volumes still on %s: %d\n%s", d.host, len(d.current), firstLines(lines))
}

// remainder warns of the data that a finished drain has left on the host.
func (d drainVolumes) remainder() string {
	var lines []string
	for _, v := range d.current {
		lines = append(lines, volumeLine(v, "cannot move: "+cmp.Or(v.CannotMove, "see the other volumes")))
	}
	for _, v := range d.conflicts {
		lines = append(lines, volumeLine(v, "a conflicting copy, which its owner can download or discard"))
	}
	if len(lines) == 0 {
		return ""
	}
	return fmt.Sprintf("Warning: these volumes stay on %s:\n%s", d.host, firstLines(lines))
}

func volumeLine(v client.Volume, text string) string {
	name := cmp.Or(v.ProjectTitle, v.Project) + titleSeparator + volumePattern(v)
	if v.Personal {
		name += " (" + v.Owner + ")"
	}
	return "  " + plain(name+": "+text) + "\n"
}

func firstLines(lines []string) string {
	if more := len(lines) - maxDrainLines; more > 0 {
		lines = append(lines[:maxDrainLines], fmt.Sprintf("  and %d more; see \"kiosc volume ls --host\"\n", more))
	}
	return strings.Join(lines, "")
}
