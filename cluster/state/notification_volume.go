package state

import (
	"errors"
	"time"

	"kiosc/cluster/msg"
)

// The kinds of notifications about volumes.
const (
	NoticeVolumeLost     NoticeKind = "volume_lost"     // its host was removed, or no longer has it
	NoticeVolumeReplaced NoticeKind = "volume_replaced" // an app started with an empty replacement
	NoticeVolumeCopy     NoticeKind = "volume_copy"     // another host has a volume with the same name
	NoticeVolumeFound    NoticeKind = "volume_found"    // a copy is used in place of a lost volume
	NoticeVolumeRestored NoticeKind = "volume_restored" // Kiosc has restored a snapshot automatically
	// NoticeVolumeUndecided asks the owner to choose a copy; see VolumeReview.
	NoticeVolumeUndecided NoticeKind = "volume_undecided"
)

// announce notifies a volume's owner of an event on a node, and writes it to the logs of the volume's containers.
func (vs *Volumes) announce(kind NoticeKind, v *VolumeInfo, node string, at time.Time) error {
	host, _, err := vs.tx.Node(node)
	if err != nil {
		return err
	}
	text := volumeSentence(kind, v.label(), host.Name)
	if kind == NoticeVolumeRestored && vs.tx.FeatureLevel() >= Level7 {
		r, err := vs.tx.CurrentRepository(v.VolumeRef)
		if err != nil {
			return err
		}
		text = msg.New("The volume %s was unavailable and has been restored from its recovery point on the Docker "+
			"host %s. Later changes are missing.", v.label(), host.Name)
		if r.RecoveryPoint.ID != "" {
			text = msg.Join(" ", text, r.shortcomings())
		}
	}
	if kind == NoticeVolumeCopy && vs.tx.FeatureLevel() >= Level7 {
		text = msg.New("The volume %s has a conflict: the Docker host %s has another copy.", v.label(), host.Name)
	}
	return vs.notify(kind, v, text, at)
}

func (vs *Volumes) notify(kind NoticeKind, v *VolumeInfo, reason msg.Text, at time.Time) (err error) {
	line := LogEntry{Time: at, Level: Warning, Process: ProcessTask, Text: reason.String()}
	for i := range v.Containers {
		err = errors.Join(err, v.Containers[i].log(vs.tx, line))
	}
	return errors.Join(err, vs.tx.notifyVolumeOwner(kind, v, reason, at))
}

func (tx *Tx) notifyVolumeOwner(kind NoticeKind, v *VolumeInfo, reason msg.Text, at time.Time) error {
	if v.ProjectTitle == "" {
		return nil
	}
	n := Notice{At: at, Kind: kind, About: v.ProjectTitle, Reason: reason.String(), ReasonMsg: reason}
	if last := len(v.Containers) - 1; last >= 0 {
		n.Container, n.About = v.Containers[last].ID, v.Containers[last].Spec.Title
	}
	if tx.FeatureLevel() >= ReleaseA3110a68 {
		n.Volume = v.VolumeRef
	}
	if v.Personal() && tx.raw(bucketUsers, []byte(v.Owner.ID)) != nil {
		// Without a project, it also reaches guests and users who have muted the project.
		return tx.notify(n, []string{v.Owner.ID})
	}
	n.Project = v.Project // also for the visitors of links, who have no account
	return tx.notifyProject(n)
}

func volumeSentence(kind NoticeKind, volume, host string) (text msg.Text) {
	switch kind {
	case NoticeVolumeLost:
		return msg.New("The volume %s on the Docker host %s is no longer available.", volume, host)
	case NoticeVolumeReplaced:
		return msg.New("The volume %s was lost and has been replaced with an empty one on the Docker host %s.", volume,
			host)
	case NoticeVolumeRestored:
		return msg.New("The volume %s was unavailable and has been restored from its latest snapshot on the Docker "+
			"host %s. Changes since that snapshot are missing.", volume, host)
	case NoticeVolumeCopy:
		return msg.New("A second copy of the volume %s exists on the Docker host %s.", volume, host)
	}
	return msg.New("The volume %s was lost, and the copy found on the Docker host %s is now used.", volume, host)
}
