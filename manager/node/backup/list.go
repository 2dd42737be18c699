package backup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/blob"
	"kiosc/manager/service/site"
)

// Stored implements site.Backups. It reads only names and sizes.
func (s *Service) Stored(ctx context.Context) (site.StoredBackups, error) {
	cfg := s.Scheduled
	out := site.StoredBackups{Location: cfg.Dir, InBucket: cfg.Bucket != nil, Keep: cfg.Keep}
	if cfg.Dir == "" {
		return out, nil
	}
	start := startOf(s.ClusterID)
	files, err := s.files(ctx, start)
	for _, f := range files {
		name, unverified := strings.CutSuffix(f.Key[len(start):], aside)
		if at, err := time.Parse(nameForm, name); err == nil {
			out.Files = append(out.Files, site.BackupFile{Name: f.Key, At: at, Size: f.Size, Unverified: unverified})
		}
	}
	slices.SortFunc(out.Files, func(a, b site.BackupFile) int { return b.At.Compare(a.At) })
	return out, err
}

func (s *Service) files(ctx context.Context, start string) ([]blob.Info, error) {
	if bucket := s.Scheduled.Bucket; bucket != nil {
		return bucket.Files(ctx, start)
	}
	// Reading from an unreachable NFS server cannot be canceled, so all callers share one attempt.
	read := s.listing.DoChan("", func() (any, error) { return Directory(s.Scheduled.Dir).files(start) })
	select {
	case result := <-read:
		return result.Val.([]blob.Info), result.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (d Directory) files(start string) (files []blob.Info, err error) {
	entries, err := os.ReadDir(string(d))
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), start) {
			continue
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) { // pruned in the meantime
			continue
		}
		if err != nil {
			return nil, err
		}
		files = append(files, blob.Info{Key: e.Name(), Size: info.Size(), Modified: info.ModTime()})
	}
	return files, err
}
