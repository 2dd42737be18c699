package transfer

import "time"

// Volume identifies a Docker volume on an agent's host.
type Volume struct {
	Project, Name string
	// Staging, if set, selects a temporary Docker volume with this ID instead. Inventories omit it, and apps
	// mount it only as their dependencies.
	Staging string `cbor:",omitempty"`
}

// VolumeResult describes the files of a volume after a job.
type VolumeResult struct {
	Files, Bytes int64
	// Digest covers all names, metadata and content. It is set by a final pass.
	Digest string `cbor:",omitempty"`
	// Paused means that no app ran during an export with a pause.
	Paused bool `cbor:",omitempty"`
	// Odd is set by the import or upload of an archive that Kiosc has not exported.
	Odd OddNames `cbor:",omitzero"`
}

// SendVolume is the source of a Pipe to ReceiveVolume. It sends what the target lacks. The result is a VolumeResult.
type SendVolume struct {
	Volume Volume
	// Move identifies the move. A later pass of a move sends only what has changed since an earlier one.
	Move string
	// Final marks the last pass. It fails if a running Docker container mounts the volume.
	Final bool `cbor:",omitempty"`
}

// ReceiveVolume creates the volume if necessary, and makes it equal to the source. After a final pass, the data is on
// disk, and both sides have the same digest. The result is a VolumeResult.
type ReceiveVolume struct {
	Volume Volume
	Move   string
	Final  bool `cbor:",omitempty"`
}

// ExportVolume writes the volume to a data stream as a tar archive. The result is a VolumeResult.
type ExportVolume struct {
	Volume Volume
	// Pause, if set, pauses the Docker containers that mount the volume, for this long at most. Older agents ignore it.
	Pause time.Duration `cbor:",omitempty"`
}

// ImportVolume creates a staging volume from the tar archive on a data stream. The result is a VolumeResult.
type ImportVolume struct {
	Volume Volume
	// MaxBytes limits the extracted size; 0 for no limit.
	MaxBytes int64 `cbor:",omitempty"`
}

// ApplyStaging makes a volume equal to the staging volume that Volume selects, and creates it if necessary. It keeps
// the staging volume, so it can be repeated after a crash. The result is a VolumeResult.
type ApplyStaging struct {
	Volume Volume
}

// RemoveStaging removes a staging volume, if it exists. The result is empty.
type RemoveStaging struct {
	Volume Volume
}

// JobName implements Job.
func (SendVolume) JobName() string { return "volume.send" }

// JobName implements Job.
func (ReceiveVolume) JobName() string { return "volume.receive" }

// JobName implements Job.
func (ExportVolume) JobName() string { return "volume.export" }

// JobName implements Job.
func (ImportVolume) JobName() string { return "volume.import" }

// JobName implements Job.
func (ApplyStaging) JobName() string { return "staging.apply" }

// JobName implements Job.
func (RemoveStaging) JobName() string { return "staging.remove" }
