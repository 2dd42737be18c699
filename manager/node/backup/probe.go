package backup

import (
	"context"

	"golang.org/x/sys/unix"

	"kiosc/manager/node/disk"
)

// Probe warns if scheduled backups cannot be written to their directory, long before the first one is due.
func (s *Service) Probe(ctx context.Context) error {
	dir := s.Scheduled.Dir
	if dir == "" || s.Scheduled.Bucket != nil {
		return nil
	}
	result := make(chan error, 1)
	go func() { result <- unix.Access(dir+"/.", unix.W_OK) }() // abandoned if a network file system hangs
	select {
	case err := <-result:
		if err == nil {
			break
		}
		logger := s.Logger.With("directory", dir, "error", err)
		if advice := disk.SandboxAdvice(err, dir); advice != "" {
			logger = logger.With("advice", advice.String())
		}
		logger.Warn("the backup directory is not writable; scheduled backups will fail")
	case <-ctx.Done():
	}
	return nil
}
