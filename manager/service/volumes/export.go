package volumes

import (
	"bufio"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// ArchiveType is the media type of an export.
const ArchiveType = "application/x-tar"

const (
	// trailerSize is that of the two empty blocks that end a tar archive.
	trailerSize = 1024
	chunkSize   = 256 << 10
)

// Source selects a snapshot or a conflict. The zero value selects the current files.
type Source struct {
	Snapshot string
	// Conflict is the name or ID of its host.
	Conflict string
}

// Archive is a tar archive that is being exported. Reading ends with io.EOF only if it is complete.
type Archive struct {
	// Name is a file name for it.
	Name string
	io.Reader
	stop func()
}

// Close ends the export and waits for its cleanup.
func (a *Archive) Close() error {
	a.stop()
	return nil
}

// Export streams a volume. It returns once the first bytes have arrived, so that most failures are reported here. The
// export ends with ctx, and the caller must close the archive.
func (s *Service) Export(ctx context.Context, a auth.Actor, ref state.VolumeRef, from Source) (*Archive, error) {
	v, err := s.find(a, ref, (*access).export)
	if err != nil {
		s.noteDeniedExport(a, ref, from, err)
		return nil, err
	}
	plan, err := s.planExport(&v, from)
	if err != nil {
		return nil, err
	}
	end, err := s.beginStream(a.User.ID)
	if err != nil {
		return nil, err
	}
	e := timeline.WithAddress(event(a, &v, "volume_export", plan.description), a)
	if err := s.cfg.Timeline.RecordReading(ctx, e); err != nil {
		end()
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	out, in := io.Pipe()
	context.AfterFunc(ctx, func() { in.CloseWithError(ctx.Err()) })
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer end()
		if plan.snapshot.ID != "" {
			defer s.removeStaging(ctx, plan.host.ID, plan.volume)
		}
		err := s.export(ctx, plan, in)
		if err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("exporting a volume failed", "project", v.Project, "volume", v.Name, "error", err)
		}
		in.CloseWithError(err)
	}()
	buffered := bufio.NewReader(out)
	archive := &Archive{Name: plan.fileName, Reader: buffered, stop: func() { cancel(); <-done }}
	if _, err := buffered.Peek(1); err != nil {
		archive.stop()
		return nil, hostError(plan.host.Name, err)
	}
	return archive, nil
}

type exportPlan struct {
	host   state.Node
	volume transfer.Volume
	// snapshot, if it has an ID, is first restored into volume, which is then a staging volume.
	snapshot    state.Snapshot
	fileName    string
	description msg.Text
	// pause and result are optional; see transfer.ExportVolume.
	pause  time.Duration
	result any
}

func (s *Service) planExport(v *Volume, from Source) (p exportPlan, err error) {
	name := v.Name
	if v.Personal() {
		name = strings.Replace(name, v.Owner.ID, v.Owner.Name, 1)
	}
	p.volume = transfer.Volume{Project: v.Project, Name: v.Name}
	if from == (Source{}) && v.FinalPending() {
		from.Conflict = v.Kept[0].HostID
	}
	switch {
	case from.Conflict != "" && from.Snapshot != "":
		return p, fault.New(fault.Invalid, "Specify a snapshot or a conflict, but not both.")
	case from.Conflict != "":
		conflict, err := conflictOf(v, from.Conflict)
		if err == nil && !conflict.Reachable {
			err = fault.New(fault.Conflict, msg.New("%s is down.", conflict.Host))
		}
		p.host, p.fileName = state.Node{ID: conflict.HostID, Name: conflict.Host}, name+"-"+conflict.Host+".tar"
		p.description = msg.New("export the conflicting copy of the volume {volume} on %s", conflict.Host)
		if slices.Contains(v.Kept, conflict) {
			p.description = msg.New("export the files of the deleted volume {volume} on %s", conflict.Host)
		}
		return p, err
	case from.Snapshot == "":
		p.host, p.fileName, p.description = v.Host, name+".tar", "export the volume {volume}"
		return p, checkReadable(v)
	}
	if p.snapshot, err = snapshotOf(v, from.Snapshot); err != nil {
		return p, err
	}
	short := p.snapshot.ID[:state.ShortSnapshotID]
	p.volume.Staging, p.fileName = uuid.NewString(), name+"-"+short+".tar"
	p.description = msg.New("export the snapshot %s of the volume {volume}", short)
	if p.host, err = s.stagingHost(v); err != nil {
		return p, err
	}
	free, err := s.freeSpace(&p.host)
	if free > 0 && free < p.snapshot.Bytes {
		err = errNoSpace(&p.host)
	}
	return p, err
}

// conflictOf finds a copy that no app uses: a conflict, or the kept files of a deleted volume.
func conflictOf(v *Volume, host string) (client.VolumeConflict, error) {
	for _, c := range slices.Concat(v.Conflicts, v.Kept) {
		if host == c.HostID || host == c.Host {
			return c, nil
		}
	}
	return client.VolumeConflict{}, fault.New(fault.NotFound, "The volume has no conflicting copy on that Docker host.")
}

// export holds back the archive's trailer until the job has succeeded.
func (s *Service) export(ctx context.Context, p exportPlan, w io.Writer) error {
	if p.snapshot.ID != "" {
		if err := s.cfg.Snapshots.Restore(ctx, p.snapshot, p.host.ID, p.volume, nil); err != nil {
			return err
		}
	}
	var trailer []byte
	var opened atomic.Bool
	err := s.cfg.Runner.Run(ctx, p.host.ID, transfer.Call{
		Job:    transfer.ExportVolume{Volume: p.volume, Pause: p.pause},
		Result: p.result,
		Stream: func(_ context.Context, stream *transfer.Stream) (err error) {
			if opened.Swap(true) {
				return errSecondStream
			}
			trailer, err = copyAllBut(w, stream, trailerSize)
			return err
		},
	})
	if err != nil {
		return err
	}
	if len(trailer) < trailerSize {
		return errors.New("the agent sent no archive")
	}
	_, err = w.Write(trailer)
	return err
}

var errSecondStream = errors.New("the agent has opened a second stream")

// copyAllBut copies a stream except for its last bytes, which it returns.
func copyAllBut(w io.Writer, r io.Reader, keep int) ([]byte, error) {
	buffer, held := make([]byte, keep+chunkSize), 0
	for {
		n, err := r.Read(buffer[held:])
		if held += n; held > keep {
			if _, err := w.Write(buffer[:held-keep]); err != nil {
				return nil, err
			}
			held = copy(buffer, buffer[held-keep:held])
		}
		if err == io.EOF {
			return buffer[:held], nil
		}
		if err != nil {
			return nil, err
		}
	}
}
