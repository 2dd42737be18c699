package state

import (
	"errors"
	"time"
)

// The kinds of notifications about volumes.
const (
	NoticeVolumeLost     NoticeKind = "volume_lost"     // its host was removed, or no longer has it
	NoticeVolumeReplaced NoticeKind = "volume_replaced" // an app started with an empty replacement
	NoticeVolumeCopy     NoticeKind = "volume_copy"     // another host has a volume with the same name
	NoticeVolumeFound    NoticeKind = "volume_found"    // a copy is used in place of a lost volume
)

// announce notifies a volume's owner of an event on a node, and writes it to the logs of the volume's containers.
func (vs *Volumes) announce(kind NoticeKind, v *VolumeInfo, node string, at time.Time) error {
	host, _, err := vs.tx.Node(node)
	if err != nil || v.ProjectTitle == "" {
		return err
	}
	n := Notice{At: at, Kind: kind, About: v.ProjectTitle, Reason: volumeSentence(kind, v.label(), host.Name)}
	for i := range v.Containers {
		c := &v.Containers[i]
		n.Container, n.About = c.ID, c.Title
		err = errors.Join(err, c.log(vs.tx, LogEntry{Time: at, Level: Warning, Process: ProcessTask, Text: n.Reason}))
	}
	if v.Personal() && vs.tx.raw(bucketUsers, []byte(v.Owner.ID)) != nil {
		// Without a project, it also reaches guests and users who have muted the project.
		return errors.Join(err, vs.tx.notify(n, []string{v.Owner.ID}))
	}
	n.Project = v.Project // also for the visitors of links, who have no account
	return errors.Join(err, vs.tx.notifyProject(n))
}

func volumeSentence(kind NoticeKind, volume, host string) (text string) {
	switch kind {
	case NoticeVolumeLost:
		return "The volume " + volume + " on the Docker host " + host + " is no longer available."
	case NoticeVolumeReplaced:
		return "The volume " + volume + " was lost and has been replaced with an empty one on the Docker host " +
			host + "."
	case NoticeVolumeCopy:
		return "A second copy of the volume " + volume + " exists on the Docker host " + host + "."
	}
	return "The volume " + volume + " was lost, and the copy found on the Docker host " + host + " is now used."
}
