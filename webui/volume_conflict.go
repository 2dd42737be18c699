package webui

import (
	"slices"

	"kiosc/cluster/msg"
	"kiosc/manager/client"
	"kiosc/manager/service/volumes"
)

// copyRow is a conflict, or the current copy of a volume under review.
type copyRow struct {
	client.VolumeConflict
	Current bool
	// Snapshot is the time of the newest snapshot from this host, which helps to compare the copies.
	Snapshot *when
	// Question confirms the use of the copy.
	Question msg.Text
}

func (ui *UI) copyRows(v *volumes.Volume) (rows []copyRow) {
	if v.Review != "" && v.HasData() {
		rows = append(rows, copyRow{
			VolumeConflict: client.VolumeConflict{
				Host:      v.Host.Name,
				HostID:    v.Host.ID,
				Reachable: v.Status != client.VolumeHostDown,
			},
			Current: true,
		})
	}
	for _, conflict := range v.Conflicts {
		rows = append(rows, copyRow{VolumeConflict: conflict})
	}
	for i := range rows {
		row := &rows[i]
		row.Question = msg.New("Use the copy on %s? Apps that use the volume are restarted with it. The other copies "+
			"are kept as conflicts.", row.Host)
		if j := slices.IndexFunc(v.Snapshots, func(s volumes.Snapshot) bool { return s.Node == row.HostID }); j >= 0 {
			taken := ui.moment(v.Snapshots[j].Time)
			row.Snapshot = &taken
		}
	}
	return rows
}
