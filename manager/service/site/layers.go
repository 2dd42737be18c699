package site

import (
	"cmp"
	"slices"

	"kiosc/cluster/state"
	"kiosc/manager/client"
)

// nodeLayers returns the measured writable layers on a Docker host, the largest first.
func nodeLayers(tx *state.Tx, node string) (list []client.NodeLayer, err error) {
	instances, err := tx.InstancesOn(node)
	for i := range instances {
		in := &instances[i]
		size, err := tx.LayerSize(in)
		if err != nil {
			return nil, err
		}
		if size.MeasuredAt.IsZero() {
			continue
		}
		project, _, err := tx.Project(in.Project)
		if err != nil {
			return nil, err
		}
		layer := client.NodeLayer{
			Instance:    in.ID,
			Container:   in.Spec.Title,
			ContainerID: in.Container,
			Project:     project.Title,
			Size:        size.Bytes,
			Limit:       size.Limit,
		}
		if in.Visitor != "" {
			user, err := tx.VisitorOf(in)
			if err != nil {
				return nil, err
			}
			layer.Owner = user.Name
		}
		list = append(list, layer)
	}
	slices.SortStableFunc(list, func(a, b client.NodeLayer) int { return cmp.Compare(b.Size, a.Size) })
	return list, err
}

// recordedSize returns a volume's size on a node, or nil if it is unknown, and its limit. Copies are not measured.
func recordedSize(volumes *state.Volumes, v *state.VolumeInfo, node string) (bytes *int64, limit int64, err error) {
	size, err := volumes.Size(v)
	if v.Home() == node && !size.MeasuredAt.IsZero() {
		bytes = &size.Bytes
	}
	return bytes, size.Limit, err
}
