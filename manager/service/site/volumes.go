package site

import (
	"cmp"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/client"
)

func nodeVolumes(tx *state.Tx, node string) (list []client.NodeVolume, err error) {
	volumes := tx.Volumes()
	all, err := volumes.On(node)
	for _, v := range all {
		one := client.NodeVolume{
			Name:       v.Name,
			Project:    cmp.Or(v.ProjectTitle, v.Project),
			Owner:      v.Owner.Name,
			Containers: []string{},
			SecondCopy: v.IsCopyOn(node),
		}
		if one.Size, one.Limit, err = recordedSize(volumes, &v, node); err != nil {
			return nil, err
		}
		for _, c := range v.Containers {
			one.Containers = append(one.Containers, c.Spec.Title)
		}
		list = append(list, one)
	}
	return list, err
}

// describeVolumes adds the owners of Kiosc's volumes to a host's list, and whether they can be removed.
func describeVolumes(tx *state.Tx, host *DockerHost, resources []wire.DockerVolume) error {
	volumes := tx.Volumes()
	for i, listed := range resources {
		if !listed.Ours || listed.Project == "" {
			continue
		}
		v, err := volumes.Describe(state.VolumeRef{Project: listed.Project, Name: listed.Volume})
		if err != nil {
			return err
		}
		removable, err := volumes.Removable(&v, host.ID)
		if err != nil {
			return err
		}
		out := &host.Volumes[i]
		out.Owner, out.RemovalOf = v.Owner.Name, Removal{Can: removable && listed.Used == 0, Note: ownerNote(&v)}
		if volumes.KeptOn(&v, host.ID) {
			out.Note = "The volume was deleted, and is kept until it has its final snapshot."
		}
		size, _, err := recordedSize(volumes, &v, host.ID)
		if err != nil {
			return err
		}
		out.Size = cmp.Or(out.Size, size) // Docker's is newer, but missing on a host with many files
		if v.IsCopyOn(host.ID) {
			home, _, err := tx.Node(v.Home())
			if err != nil {
				return err
			}
			out.Note = msg.New("%s This is a conflict, whose data may differ from the volume in use on %s.",
				out.Note, home.Name)
		}
	}
	return nil
}

func ownerNote(v *state.VolumeInfo) (text msg.Text) {
	switch {
	case v.ProjectTitle == "" && v.Personal():
		return msg.New("Personal volume of %s from a deleted project.", v.Owner.Name)
	case v.ProjectTitle == "":
		return "Belongs to a deleted project. It may contain user data."
	case len(v.Containers) == 0 && v.Personal():
		return msg.New("Personal volume of %s in the project %s, not used by any app.", v.Owner.Name,
			v.ProjectTitle)
	case len(v.Containers) == 0:
		return msg.New("Belongs to the project %s, but no app uses it. It may contain user data.",
			v.ProjectTitle)
	}
	container := v.ProjectTitle + " / " + v.Containers[0].Spec.Title
	switch {
	case !v.Personal():
		return msg.New("Belongs to the app %s.", container)
	case v.Owner.Active:
		return msg.New("Personal volume of %s for the app %s.", v.Owner.Name, container)
	}
	return msg.New("Personal volume of %s for the app %s. The account or share link is no longer active.",
		v.Owner.Name, container)
}
