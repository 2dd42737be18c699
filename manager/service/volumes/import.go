package volumes

import (
	"context"
	"errors"
	"io"
	"sync/atomic"

	"github.com/google/uuid"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
)

// maxPadding limits what may follow the end of an archive. tar pads to its record size.
const maxPadding = 4 << 20

// maxUnused limits the volumes that imports can create without a container, because each gets the full size limit.
const maxUnused = 10

var errUpload = fault.New(fault.Invalid, "The upload was interrupted. The volume has not been changed.")

// Import extracts a tar archive into a staging volume, and then requests the transfer that makes it the volume's
// content. A volume that exists is replaced only with replace.
func (s *Service) Import(ctx context.Context, a auth.Actor, ref state.VolumeRef, replace bool,
	archive io.Reader) (*Transfer, error) {
	v, err := s.authorize(a, ref, (*access).importInto)
	if err != nil {
		return nil, err
	}
	if err := s.checkImport(&v, replace); err != nil {
		return nil, err
	}
	host, err := s.stagingHost(&v)
	if err != nil {
		return nil, err
	}
	free, err := s.freeSpace(&host)
	if err != nil {
		return nil, err
	}
	end, err := s.beginStream(a.User.ID)
	if err != nil {
		return nil, err
	}
	defer end()
	staging := transfer.Volume{Project: v.Project, Name: v.Name, Staging: uuid.NewString()}
	// The files exist twice until the staging volume is removed.
	job := transfer.ImportVolume{Volume: staging, MaxBytes: smallestLimit(v.Limit, free/2)}
	var result transfer.VolumeResult
	err = s.upload(ctx, &host, transfer.Call{Job: job, Result: &result}, archive)
	if err == nil { // the upload may have taken hours
		v, err = s.authorize(a, ref, (*access).importInto)
	}
	if err == nil {
		err = s.checkImport(&v, replace)
	}
	if err == nil {
		err = checkStillOn(&v, &host)
	}
	if err != nil {
		s.removeStaging(ctx, host.ID, staging)
		return nil, err
	}
	request := state.VolumeTransferRequested{ID: staging.Staging, Kind: state.TransferImport, To: host.ID}
	t, err := s.request(ctx, a, &v, request,
		event(a, &v, "volume_import", "import an archive into the volume {volume}"))
	// After other errors, the transfer may have been committed, and must not lose its data halfway.
	if code := fault.CodeOf(err); code == fault.Conflict || code == fault.Invalid {
		s.removeStaging(ctx, host.ID, staging)
	}
	if t != nil {
		t.Warning = nameWarning(result.Odd)
	}
	return t, err
}

func (s *Service) checkImport(v *Volume, replace bool) error {
	switch {
	case v.ProjectTitle == "":
		return errProjectDeleted
	case v.Transfer.Pending() && !v.Transfer.Yields:
		return fault.New(fault.Conflict, msg.New("A transfer of the volume %s is in progress. Wait for it, or "+
			"cancel it.", v.Name))
	case v.HasData() && !replace:
		return fault.New(fault.Conflict, "The volume exists, and an import replaces all of its files. Confirm this "+
			"with --force (REST: replace).")
	case v.Personal() && !v.Recorded() && len(v.Containers) == 0:
		return fault.New(fault.Conflict, "No app of the project has a personal volume with this name.")
	case !v.Personal() && len(v.Name) > spec.MaxVolumeName:
		return fault.New(fault.Invalid, "The volume's name is not valid.")
	}
	return s.store.View(func(tx *state.Tx) error {
		p, _, err := tx.Project(v.Project)
		switch {
		case err != nil:
			return err
		case tx.FeatureLevel() < state.ReleaseA3110a68:
			return consensus.ErrTooEarly
		case p.Type == state.TypeCategory || p.Deleting:
			return fault.New(fault.Conflict, "Volumes cannot be created in a category, or in a project that is being "+
				"deleted.")
		case !v.HasData() && !v.Personal() && len(v.Containers) == 0:
			return checkUnused(tx, v.Project)
		}
		return nil
	})
}

// checkUnused counts the project volumes that no container names, including those that are being created.
func checkUnused(tx *state.Tx, project string) error {
	records, recordsErr := tx.VolumeRecords(project)
	transfers, transfersErr := tx.ActiveTransfers()
	if err := errors.Join(recordsErr, transfersErr); err != nil {
		return err
	}
	var refs []state.VolumeRef
	for _, record := range records {
		if record.Host != "" && !record.Lost && record.Owner == "" {
			refs = append(refs, record.VolumeRef)
		}
	}
	for _, t := range transfers {
		if t.Project == project {
			refs = append(refs, t.Refs()...)
		}
	}
	volumes, unused := tx.Volumes(), make(map[string]bool)
	for _, ref := range refs {
		if v, err := volumes.Describe(ref); err != nil {
			return err
		} else if !v.Personal() && len(v.Containers) == 0 {
			unused[ref.Name] = true
		}
	}
	if len(unused) >= maxUnused {
		return fault.New(fault.Conflict, msg.New("This project has %d volumes that no app uses. Delete some, or add "+
			"the new volume to an app first.", len(unused)))
	}
	return nil
}

// checkStillOn prevents that an import turns a working volume into a conflict.
func checkStillOn(v *Volume, host *state.Node) error {
	if checkReadable(v) == nil && v.Host.ID != host.ID {
		return fault.New(fault.Conflict, "The volume moved to another Docker host during the upload. Import the "+
			"archive again.")
	}
	return nil
}

func (s *Service) upload(ctx context.Context, host *state.Node, call transfer.Call, archive io.Reader) error {
	source := &uploadReader{Reader: archive}
	rest, err := s.send(ctx, host.ID, call, source)
	failure, reported := errors.AsType[*transfer.Failure](err)
	switch {
	case source.failed:
		return errUpload
	case reported:
		return fault.New(fault.Invalid, msg.New("The archive was not imported: %s", failure.Text()))
	case rest > maxPadding:
		return fault.New(fault.Invalid, "The file has data after the end of the tar archive.")
	}
	return hostError(host.Name, err)
}

// send runs a job with an upload as its data stream. rest counts what the job has left unread, up to maxPadding + 1.
func (s *Service) send(ctx context.Context, node string, call transfer.Call, source *uploadReader) (rest int64,
	err error) {
	var opened atomic.Bool
	call.Stream = func(_ context.Context, stream *transfer.Stream) error {
		if opened.Swap(true) {
			return errSecondStream
		}
		// The agent may stop reading at the archive's trailer, so only the job's result explains a failed write.
		if _, _ = io.CopyBuffer(stream, source, make([]byte, chunkSize)); source.failed {
			return errUpload
		}
		return nil
	}
	if err = s.cfg.Runner.Run(ctx, node, call); err == nil {
		rest, _ = io.CopyN(io.Discard, source, maxPadding+1) // source records its errors
	}
	return rest, err
}

// uploadReader distinguishes an interrupted upload from a failure of the Docker host.
type uploadReader struct {
	io.Reader
	read   int64
	failed bool
}

func (u *uploadReader) Read(p []byte) (int, error) {
	n, err := u.Reader.Read(p)
	u.read += int64(n)
	u.failed = u.failed || err != nil && err != io.EOF
	return n, err
}
