package spec

import (
	"math"
	"strconv"
	"strings"

	"github.com/docker/go-units"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// QuotaChange says what becomes of a quota: nil leaves a number as it is, a pointer to nil ends that quota.
type QuotaChange struct {
	Running, MilliCPUs, MemoryBytes, FileBytes **int64
}

// NoQuota is how people write that there is no quota.
const NoQuota = "none"

// QuotaText is a change of a quota as people write it. An empty text leaves a number as it is; NoQuota ends that quota.
type QuotaText struct {
	Running string
	CPUs    string // such as 2.5
	Memory  string // such as 8 GiB
	Files   string // such as 100 MiB
}

// Parse reads the text. The error names the fields that are wrong.
func (t QuotaText) Parse() (change QuotaChange, err error) {
	wrong := make(fault.Fields)
	read := func(field, text string, help msg.Text, number func(string) (int64, error)) **int64 {
		text = strings.TrimSpace(text)
		if text == "" {
			return nil
		}
		var limit *int64
		if text != NoQuota {
			n, err := number(text)
			if err != nil || n < 0 || n > MaxQuota {
				wrong.Add(field, help)
			}
			limit = &n
		}
		return &limit
	}
	size := func(text string) (int64, error) { return units.RAMInBytes(text) }
	change.Running = read("running", t.Running, "Enter a whole number, or none.", func(text string) (int64, error) {
		return strconv.ParseInt(text, 10, 64)
	})
	change.MilliCPUs = read("cpus", t.CPUs, "Enter a number of CPUs such as 2 or 0.5, or none.",
		func(text string) (int64, error) {
			n, err := strconv.ParseFloat(text, 64)
			if err == nil && !(n >= 0 && n < 1e9) {
				err = strconv.ErrRange
			}
			return int64(math.Round(n * 1000)), err
		})
	change.MemoryBytes = read("memory", t.Memory, "Enter a size such as 8 GiB, or none.", size)
	change.FileBytes = read("files", t.Files, "Enter a size such as 100 MiB, or none.", size)
	return change, wrong.Err()
}

// MaxQuota is more than anybody has of anything.
const MaxQuota = 1 << 50
