package wire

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
