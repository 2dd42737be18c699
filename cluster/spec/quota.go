package spec

import (
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
)

// QuotaChange says what becomes of a quota: nil leaves a number as it is, a pointer to nil ends that quota.
type QuotaChange struct {
	Running, MilliCPUs, MemoryBytes, FileBytes, ImageBytes **int64
	// The size limits of each volume and each writable layer.
	VolumeDefault, VolumeMax, LayerDefault, LayerMax **int64
	// The limits of instances that set none.
	CPUDefault, MemoryDefault **int64
}

// NoQuota is how people write that there is no quota.
const NoQuota = "none"

// QuotaText is a change of a quota as people write it. An empty text leaves a number as it is; NoQuota ends that quota.
type QuotaText struct {
	Running string
	CPUs    string // such as 2.5
	Memory  string // such as 8 GiB
	Files   string // such as 100 MiB
	Images  string // such as 20 GiB

	VolumeDefault, VolumeMax, LayerDefault, LayerMax string // such as 10 GiB

	CPUDefault, MemoryDefault string // like CPUs and Memory
}

// Parse reads the text. The error names the fields that are wrong.
func (t QuotaText) Parse() (change QuotaChange, err error) {
	wrong := make(fault.Fields)
	read := func(field, text string, help msg.Text, number func(string) (int64, error)) **int64 {
		text = notation.Trim(text)
		if text == "" {
			return nil
		}
		var limit *int64
		if !strings.EqualFold(text, NoQuota) {
			n, err := number(text)
			if err != nil {
				wrong.Add(field, notation.Explain(err, help))
			} else if n < 0 || n > MaxQuota {
				wrong.Add(field, help)
			}
			limit = &n
		}
		return &limit
	}
	change.Running = read("running", t.Running, "Enter a whole number, or none.", notation.Integer[int64])
	change.MilliCPUs = read("cpus", t.CPUs, "Enter a number of CPUs such as 2 or 0.5, or none.", notation.CPUs)
	change.MemoryBytes = read("memory", t.Memory, "Enter a size such as 8 GiB, or none.", notation.Memory)
	change.FileBytes = read("files", t.Files, "Enter a size such as 100 MiB, or none.", notation.Size)
	change.ImageBytes = read("images", t.Images, "Enter a size such as 8 GiB, or none.", notation.Size)
	const size msg.Text = "Enter a size such as 10 GiB, or none."
	change.VolumeDefault = read("volume_default", t.VolumeDefault, size, notation.Memory)
	change.VolumeMax = read("volume_max", t.VolumeMax, size, notation.Memory)
	change.LayerDefault = read("layer_default", t.LayerDefault, size, notation.Memory)
	change.LayerMax = read("layer_max", t.LayerMax, size, notation.Memory)
	change.CPUDefault = read("cpu_default", t.CPUDefault, "Enter a number of CPUs such as 2 or 0.5, or none.",
		notation.CPUs)
	change.MemoryDefault = read("memory_default", t.MemoryDefault, "Enter a size such as 8 GiB, or none.",
		notation.Memory)
	return change, wrong.Err()
}

// MaxQuota is more than anybody has of anything.
const MaxQuota = 1 << 50
