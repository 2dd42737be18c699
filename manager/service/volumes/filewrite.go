package volumes

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// placeTimeout ends a copy from a staging volume that still makes progress. Stalled ones end much earlier.
const placeTimeout = 24 * time.Hour

// fileWrite is an upload or a restore of one path. Like an import, it first fills a staging volume.
type fileWrite struct {
	from, to          filePath
	replace, uploaded bool
	folder            bool // for an upload
	fill              func(staging transfer.Volume) error
	event             state.Event
}

// writable authorizes writing files as for an import, and returns the volume's record if its state allows that now.
func (s *Service) writable(a auth.Actor, ref state.VolumeRef) (v Volume, record state.Volume, err error) {
	if v, err = s.find(a, ref, (*access).importInto); err != nil {
		return v, record, err
	}
	if err := cmp.Or(checkReadable(&v), s.checkImport(&v, true)); err != nil {
		return v, record, err
	}
	err = s.store.View(func(tx *state.Tx) (err error) {
		if tx.FeatureLevel() < state.Level7 {
			return consensus.ErrTooEarly
		}
		record, err = tx.Volume(v.VolumeRef)
		return cmp.Or(err, record.CheckComplete(), record.CheckReviewed())
	})
	return v, record, err
}

// Upload writes a file, or a folder from a tar archive, into a volume while its apps run.
func (s *Service) Upload(ctx context.Context, a auth.Actor, ref state.VolumeRef, in client.VolumeUploadInput,
	content io.Reader) (out client.VolumeWrite, err error) {
	v, record, err := s.writable(a, ref)
	if err != nil {
		return out, err
	}
	to, err := parseDestination(in.Path)
	if err != nil {
		return out, err
	}
	var result transfer.VolumeResult
	out, err = s.write(ctx, a, &v, &record, fileWrite{
		from:     transfer.UploadedPath,
		to:       to,
		replace:  in.Replace,
		uploaded: true,
		folder:   in.Archive,
		fill: func(staging transfer.Volume) error {
			return s.uploadFiles(ctx, &v, staging, in.Archive, content, &result)
		},
		event: fileEvent(a, &v, "volume_upload", "upload files into the volume {volume}", to),
	})
	result.Odd.Note(string(to))
	out.Warning = nameWarning(result.Odd).String()
	return out, err
}

func (s *Service) uploadFiles(ctx context.Context, v *Volume, staging transfer.Volume, archive bool,
	content io.Reader, result *transfer.VolumeResult) error {
	free, err := s.freeSpace(&v.Host)
	if err != nil {
		return err
	}
	// The files exist twice until the staging volume is removed.
	job := transfer.UploadFiles{Volume: staging, Archive: archive, MaxBytes: smallestLimit(v.Limit, free/2)}
	source := &uploadReader{Reader: content}
	rest, err := s.send(ctx, v.Host.ID, transfer.Call{Job: job, Result: result}, source)
	failure, reported := errors.AsType[*transfer.Failure](err)
	switch {
	case source.failed:
		return errUpload
	case reported:
		return fault.New(fault.Invalid, msg.New("Nothing was uploaded: %s", failure.Text()))
	case err == nil && (rest > maxPadding || !archive && result.Bytes != source.read):
		return errUpload
	}
	return err
}

// RestorePath restores one file or folder from a snapshot while the volume's apps run.
func (s *Service) RestorePath(ctx context.Context, a auth.Actor, ref state.VolumeRef,
	in client.RestorePathInput) (out client.VolumeWrite, err error) {
	v, record, err := s.writable(a, ref)
	if err != nil {
		return out, err
	}
	snapshot, err := snapshotOf(&v, in.Snapshot)
	if err := cmp.Or(err, s.cfg.Snapshots.OffOn(v.Host.ID)); err != nil {
		return out, err
	}
	from, err := parseDestination(in.Path)
	if err != nil {
		return out, err
	}
	saved, err := s.listFiles(ctx, a, fileSource{&v, snapshot}, transfer.FileQuery{Path: []byte(from)})
	switch {
	case errors.Is(err, transfer.FileNotFound):
		return out, fault.New(fault.NotFound, "The snapshot has no file or folder with this path.")
	case err != nil:
		return out, fileError(&v, err)
	case saved.File.Type == transfer.FileSpecial:
		return out, fault.New(fault.Conflict, "Only files, folders and symbolic links can be restored.")
	}
	to := from
	if in.Beside {
		to = from.beside(snapshot.ID, saved.File.Type == transfer.FileFolder)
	}
	out, err = s.write(ctx, a, &v, &record, fileWrite{
		from:    from,
		to:      to,
		replace: in.Replace,
		fill: func(staging transfer.Volume) error {
			return s.cfg.Snapshots.RestorePath(ctx, snapshot, []byte(from), v.Host.ID, staging)
		},
		event: fileEvent(a, &v, "volume_restore_path", msg.New("restore files of the volume {volume} from the "+
			"snapshot %s", snapshot.ID[:state.ShortSnapshotID]), to),
	})
	out.Snapshot = snapshot.ID
	return out, err
}

func (s *Service) write(ctx context.Context, a auth.Actor, v *Volume, record *state.Volume,
	w fileWrite) (out client.VolumeWrite, err error) {
	end, err := s.beginStream(a.User.ID)
	if err != nil {
		return out, err
	}
	defer end()
	out.Path = w.to.String()
	existing, err := s.listFiles(ctx, a, fileSource{Volume: v}, transfer.FileQuery{Path: []byte(w.to)})
	switch out.Replaced = err == nil; {
	case out.Replaced && !w.replace:
		return out, ErrFileExists
	case out.Replaced && w.uploaded && w.folder != (existing.File.Type == transfer.FileFolder):
		return out, fileError(v, transfer.FileOtherType) // before the upload and its snapshot
	case err != nil && !errors.Is(err, transfer.FileNotFound):
		return out, fileError(v, err)
	}
	staging := transfer.Volume{Project: v.Project, Name: v.Name, Staging: uuid.NewString()}
	defer s.removeStaging(ctx, v.Host.ID, staging)
	if err := w.fill(staging); err != nil {
		return out, fileError(v, err)
	}
	if out.Replaced {
		if out.SafetySnapshot, err = s.takeSafety(ctx, a, v); err != nil {
			return out, err
		}
	}
	now, _, err := s.writable(a, v.VolumeRef) // the upload and the snapshot may have taken hours
	if err != nil {
		return out, err
	}
	written := &state.VolumeWritten{Volume: v.VolumeRef, Node: v.Host.ID, Epoch: record.Epoch}
	if _, err := timeline.Propose[any](ctx, s.cfg.Timeline, written); err != nil {
		return out, err
	}
	if err := s.place(ctx, v.Host.ID, transfer.PlaceFiles{Volume: staging, Placement: transfer.Placement{
		From:     []byte(w.from),
		To:       []byte(w.to),
		Replace:  out.Replaced, // a file that has appeared meanwhile is in no safety snapshot
		Uploaded: w.uploaded,
		MaxBytes: now.Limit,
	}}); err != nil {
		// The host may have written the files nevertheless.
		_, _ = timeline.Propose[any](context.WithoutCancel(ctx), s.cfg.Timeline, written)
		return out, fileError(&now, err)
	}
	w.event.Time = timeline.Now()
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, written, w.event)
	return out, err
}

// takeSafety saves the files that are about to be replaced, and returns the snapshot's ID. As for an import, only a
// volume that has never had snapshots and cannot get one goes without.
func (s *Service) takeSafety(ctx context.Context, a auth.Actor, v *Volume) (string, error) {
	_, record, err := s.writable(a, v.VolumeRef)
	if err != nil {
		return "", err
	}
	var taken state.Snapshot
	if err = s.cfg.Snapshots.OffOn(v.Host.ID); err == nil {
		taken, err = s.cfg.Snapshots.TakeSafetyFor(ctx, a, v.VolumeRef)
	} else if record.Repository == "" {
		return "", nil
	}
	if refused, ok := errors.AsType[*fault.Error](err); ok {
		err = fault.New(refused.Code, msg.New("Nothing was replaced, because the safety snapshot failed. %s",
			msg.OfError(err)))
	}
	return taken.ID, err
}

func (s *Service) place(ctx context.Context, node string, job transfer.PlaceFiles) error {
	ctx, cancel := context.WithTimeout(ctx, placeTimeout)
	defer cancel()
	stream, err := openFiles(ctx, func(ctx context.Context, w io.Writer) error { return s.relay(ctx, node, job, w) })
	if err != nil {
		return err
	}
	defer stream.stop()
	return stream.end()
}
