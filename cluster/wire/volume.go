package wire

import "kiosc/cluster/human"

// MaxVolumes limits a VolumeList, so that an Inventory fits into one message.
const MaxVolumes = 20_000

// VolumeRef identifies a volume by its project's id and its name in the project.
type VolumeRef struct {
	Project, Name string
}

// VolumeList lists all of the cluster's volumes on a Docker host, including those created under an earlier node id.
type VolumeList struct {
	Volumes []VolumeRef
}

// ImageVolumes are the paths of an image's VOLUME instructions.
type ImageVolumes struct {
	Paths []string
}

const (
	maxImageVolumes    = 16
	maxImageVolumePath = 512
)

// NewImageVolumes drops the paths that exceed the limits of the protocol, because anyone can build an image.
func NewImageVolumes(paths []string) *ImageVolumes {
	v := new(ImageVolumes)
	for _, path := range paths {
		if len(path) <= maxImageVolumePath && len(v.Paths) < maxImageVolumes && human.Sanitize(path) == path {
			v.Paths = append(v.Paths, path)
		}
	}
	return v
}
