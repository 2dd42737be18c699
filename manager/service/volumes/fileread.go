package volumes

import (
	"cmp"
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

const (
	// defaultEntries is the size of a page if the request has none.
	defaultEntries = 1000
	// listTimeout limits a listing, and the wait for the first bytes of a download.
	listTimeout = 5 * time.Minute
	// maxSnapshotReads limits a manager's listings and downloads of snapshots, each of which runs restic, and
	// maxUserSnapshotReads those of one user.
	maxSnapshotReads     = 8
	maxUserSnapshotReads = 3
)

var (
	errBadResponse = msg.Error("the response is not valid")
	errSlowListing = fault.New(fault.Unavailable, "Reading the files has taken too long. Try again later.")
)

// fileSource is the current copy of a volume, or a snapshot if that has an ID.
type fileSource struct {
	*Volume
	snapshot state.Snapshot
}

// sourceFor authorizes reading a volume's files, as for an export. snapshot is optional.
func (s *Service) sourceFor(a auth.Actor, ref state.VolumeRef, snapshot string) (from fileSource, err error) {
	v, err := s.find(a, ref, (*access).export)
	if err != nil {
		s.noteDeniedExport(a, ref, Source{Snapshot: snapshot}, err)
		return from, err
	}
	if from.Volume = &v; snapshot == "" {
		return from, checkReadable(&v)
	}
	if from.snapshot, err = snapshotOf(&v, snapshot); err != nil {
		return from, err
	}
	return from, s.cfg.Snapshots.Off()
}

// fileStream is a response and the content that follows it. Reading ends with io.EOF only if the job has succeeded.
type fileStream struct {
	transfer.FileResponse
	io.Reader
	stop func()
}

// openFiles runs a function that writes a transfer.FileResponse, and returns once that has arrived. It returns a
// problem as an error. Otherwise the caller must stop the stream.
func openFiles(ctx context.Context, run func(context.Context, io.Writer) error) (*fileStream, error) {
	ctx, cancel := context.WithCancel(ctx)
	out, in := io.Pipe()
	context.AfterFunc(ctx, func() { in.CloseWithError(context.Cause(ctx)) })
	done := make(chan struct{})
	go func() {
		defer close(done)
		in.CloseWithError(run(ctx, in))
	}()
	stream := &fileStream{Reader: out, stop: func() { cancel(); <-done }}
	err := stream.Receive(out)
	if err == nil && stream.Problem != "" {
		err = stream.Problem
	}
	if err != nil {
		stream.stop()
		return nil, err
	}
	return stream, nil
}

// relay runs a job, and copies its one data stream.
func (s *Service) relay(ctx context.Context, node string, job transfer.Job, w io.Writer) error {
	var opened atomic.Bool
	return s.cfg.Runner.Run(ctx, node, transfer.Call{
		Job: job,
		Stream: func(_ context.Context, stream *transfer.Stream) error {
			if opened.Swap(true) {
				return errSecondStream
			}
			_, err := io.CopyBuffer(w, stream, make([]byte, chunkSize))
			return err
		},
	})
}

// readFiles opens a path, and validates the response. The caller must stop the stream.
func (s *Service) readFiles(ctx context.Context, a auth.Actor, from fileSource, query transfer.FileQuery,
	content bool) (*fileStream, error) {
	stream, err := openFiles(ctx, func(ctx context.Context, w io.Writer) error {
		if from.snapshot.ID == "" {
			v := transfer.Volume{Project: from.Project, Name: from.Name}
			return s.relay(ctx, from.Host.ID, transfer.ReadFiles{Volume: v, Query: query, Content: content}, w)
		}
		release, err := s.snapshotReads.Try(a.User.ID)
		if err != nil {
			return fault.New(fault.TooMany, "Too many snapshots are being read. Try again when a download has finished.")
		}
		defer release()
		return s.cfg.Snapshots.ReadFiles(ctx, from.snapshot, query, content, w)
	})
	if err != nil {
		return nil, err
	}
	if !validFile(stream.File) || len(stream.Entries) > query.Limit || stream.Total < len(stream.Entries) ||
		slices.ContainsFunc(stream.Entries, func(e transfer.FileInfo) bool {
			return !validFile(e) || !validName(string(e.Name))
		}) {
		stream.stop()
		return nil, errBadResponse
	}
	return stream, nil
}

func validFile(f transfer.FileInfo) bool {
	known := []transfer.FileType{transfer.FileRegular, transfer.FileFolder, transfer.FileLink, transfer.FileSpecial}
	return f.Size >= 0 && slices.Contains(known, f.Type)
}

// listFiles is readFiles without content.
func (s *Service) listFiles(ctx context.Context, a auth.Actor, from fileSource,
	query transfer.FileQuery) (transfer.FileResponse, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, listTimeout, errSlowListing)
	defer cancel()
	stream, err := s.readFiles(ctx, a, from, query, false)
	if err != nil {
		return transfer.FileResponse{}, err
	}
	defer stream.stop()
	return stream.FileResponse, stream.end()
}

// end waits for the outcome of a job that sends no content.
func (f *fileStream) end() error {
	if _, err := io.ReadFull(f, make([]byte, 1)); err != io.EOF {
		return cmp.Or(err, errBadResponse)
	}
	return nil
}

// Files describes a path in a volume or in one of its snapshots, with a page of its entries if it is a folder.
func (s *Service) Files(ctx context.Context, a auth.Actor, ref state.VolumeRef,
	in client.VolumeFilesInput) (out client.VolumeFiles, err error) {
	from, err := s.sourceFor(a, ref, in.Snapshot)
	if err != nil {
		return out, err
	}
	p, err := parsePath(in.Path)
	switch {
	case err != nil:
		return out, err
	case in.Offset < 0:
		return out, fault.Field("offset", "The offset must not be negative.")
	case in.Limit < 0 || in.Limit > transfer.MaxFileEntries:
		return out, fault.Field("limit", msg.New("The limit must be between 1 and %d.", transfer.MaxFileEntries))
	}
	end, err := s.beginStream(a.User.ID)
	if err != nil {
		return out, err
	}
	defer end()
	query := transfer.FileQuery{Path: []byte(p), Offset: in.Offset, Limit: cmp.Or(in.Limit, defaultEntries)}
	response, err := s.listFiles(ctx, a, from, query)
	if err != nil {
		return out, fileError(from.Volume, err)
	}
	out = client.VolumeFiles{
		VolumeFile: describeFile(p, &response.File),
		Snapshot:   from.snapshot.ID,
		Entries:    make([]client.VolumeFile, len(response.Entries)),
		Total:      response.Total,
	}
	for i, e := range response.Entries {
		out.Entries[i] = describeFile(filePath(path.Join(string(p), string(e.Name))), &e)
	}
	if query.Offset < response.Total-query.Limit {
		out.NextOffset = new(query.Offset + query.Limit)
	}
	return out, nil
}

func describeFile(p filePath, f *transfer.FileInfo) client.VolumeFile {
	_, name := path.Split(string(p))
	return client.VolumeFile{
		Name:     human.EscapePath(name),
		Path:     p.String(),
		Type:     string(f.Type),
		Size:     f.Size,
		Modified: f.ModTime(),
	}
}

// Download is a file, or a folder as a tar archive.
type Download struct {
	Archive
	// ContentType is never one that a browser renders.
	ContentType string
}

// Download streams a file or a folder of a volume or of one of its snapshots. It ends with ctx, and the caller must
// close it.
func (s *Service) Download(ctx context.Context, a auth.Actor, ref state.VolumeRef,
	in client.VolumeDownloadInput) (*Download, error) {
	from, err := s.sourceFor(a, ref, in.Snapshot)
	if err != nil {
		return nil, err
	}
	p, err := parsePath(in.Path)
	if err != nil {
		return nil, err
	}
	end, err := s.beginStream(a.User.ID)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	late := time.AfterFunc(listTimeout, func() { cancel(errSlowListing) })
	stream, err := s.readFiles(ctx, a, from, transfer.FileQuery{Path: []byte(p)}, true)
	if late.Stop(); err != nil {
		cancel(nil)
		end()
		return nil, fileError(from.Volume, err)
	}
	d, err := newDownload(from, p, stream)
	d.stop = func() { stream.stop(); cancel(nil); end() }
	if err == nil {
		description := msg.Text("download files from the volume {volume}")
		if id := from.snapshot.ID; id != "" {
			description = msg.New("download files from the snapshot %s of the volume {volume}",
				id[:state.ShortSnapshotID])
		}
		err = s.cfg.Timeline.RecordReading(ctx, fileEvent(a, from.Volume, "volume_download", description, p))
	}
	if err != nil {
		d.stop()
		return nil, err
	}
	return d, nil
}

func newDownload(from fileSource, p filePath, stream *fileStream) (*Download, error) {
	_, name := path.Split(string(p))
	name = cmp.Or(name, strings.ReplaceAll(from.Pattern(), spec.UserPlaceholder, from.Owner.Name))
	d := &Download{Archive: Archive{Name: strings.ReplaceAll(human.EscapePath(name), `\`, "_"), Reader: stream}}
	switch stream.File.Type {
	case transfer.FileRegular:
		if d.ContentType = client.VolumeFileType; from.snapshot.ID == "" { // restic verifies what it reads
			d.Reader = &sizedReader{stream, stream.File.Size}
		}
	case transfer.FileFolder:
		d.ContentType, d.Name = ArchiveType, d.Name+".tar"
	default:
		return d, fault.New(fault.Conflict, "Only files and folders can be downloaded, not symbolic links or special "+
			"files.")
	}
	return d, nil
}

// sizedReader fails unless a stream has the size that was announced.
type sizedReader struct {
	stream io.Reader
	left   int64
}

func (r *sizedReader) Read(p []byte) (int, error) {
	n, err := r.stream.Read(p)
	if r.left -= int64(n); r.left < 0 || r.left > 0 && errors.Is(err, io.EOF) {
		return 0, errBadResponse
	}
	return n, err
}
