package suspend

import (
	"encoding/json"
	"os"
	"path/filepath"
	"time"
)

// record is a suspension. It is never modified.
type record struct {
	Instance  string
	IdleSince time.Time
	Memory    uint64
	// Sent is the app's count of network bytes. While it is paused, only the kernel's handshakes increase it.
	Sent uint64
}

// save does not sync, because a paused process does not survive a crash of its host.
func (r *record) save(dir, dockerID string) error {
	data, err := json.Marshal(r)
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, dockerID), data, 0o600)
}

// removeRecord ignores errors: the next process finds the app running, and tries again.
func removeRecord(dir, dockerID string) { _ = os.Remove(filepath.Join(dir, dockerID)) }

// loadRecords returns the records by Docker ID. An unreadable one is empty.
func loadRecords(dir string) map[string]*record {
	files, _ := os.ReadDir(dir) // it exists only after a suspension
	records := make(map[string]*record, len(files))
	for _, file := range files {
		r := new(record)
		if data, err := os.ReadFile(filepath.Join(dir, file.Name())); err != nil || json.Unmarshal(data, r) != nil {
			r = new(record)
		}
		records[file.Name()] = r
	}
	return records
}
