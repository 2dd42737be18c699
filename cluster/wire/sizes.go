package wire

import "time"

// MaxSizeSamples limits the samples of a SizeReport, and MaxSizeUsers the sum of their users.
const (
	MaxSizeSamples = 500
	MaxSizeUsers   = 5000
)

// SizeReportEvery is the longest time between two reports.
const SizeReportEvery = 30 * time.Second

// SizesHeader opens a stream of kind Sizes, from the leader. The agent sends all sizes that it knows, and then each new
// measurement, in SizeReport messages. An older agent kills the stream.
type SizesHeader struct{}

// SizeReport lists measurements. It may be empty.
type SizeReport struct {
	// LowDisk means that a disk with Docker's data is low on space.
	LowDisk bool         `cbor:",omitempty"`
	Samples []SizeSample `cbor:",omitempty"`
}

// SizeSample is the size of a volume or, if Volume is zero, of the writable layer and the anonymous volumes of its only
// user.
type SizeSample struct {
	Volume VolumeRef `cbor:",omitzero"`
	// Users are the Docker containers that could write to it during the measurement.
	Users []DiskUser `cbor:",omitempty"`
	Bytes int64
	// Filling means that its growth has nearly filled the disk.
	Filling bool `cbor:",omitempty"`
	// Age is the time since the measurement.
	Age time.Duration
}

// DiskUser is a Docker container of an instance.
type DiskUser struct {
	Instance, DockerID string
}

func (c *checker) sizes(m *SizeReport) {
	c.count("samples", len(m.Samples), MaxSizeSamples)
	users := 0
	for _, s := range m.Samples {
		c.text("volume", s.Volume.Project+s.Volume.Name, maxName)
		users += len(s.Users)
		for _, user := range s.Users {
			c.text("instance and Docker id", user.Instance+user.DockerID, 2*maxID)
		}
	}
	c.count("users", users, MaxSizeUsers)
}
