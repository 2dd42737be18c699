package snapshots

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"context"
	"io"
	"path"
	"strings"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
)

// errUnreadable replaces restic's messages about a personal volume, which name files and could be logged.
var errUnreadable = fault.New(fault.Unavailable, "The snapshot could not be read. Try again, or ask an administrator "+
	"to verify the content store.")

// openSnapshot returns the repository of a snapshot that is still in the store.
func (c *Controller) openSnapshot(ctx context.Context, s *state.Snapshot) (*repository, error) {
	_, _ = c.cfg.Content.Await(ctx) // open reports the error
	repo, err := c.open(&state.SnapshotRepository{ID: s.Repository, Volume: s.Volume})
	if err != nil {
		return nil, err
	}
	if exists, err := repo.has(ctx, repo.key(snapshotFiles, s.ID)); err != nil || !exists {
		return nil, cmp.Or[error](err, errVanished)
	}
	return repo, nil
}

// ReadFiles writes what transfer.ReadFiles would for a snapshot; with content, the response may have only the type. It
// runs restic on this manager, so the caller must limit concurrent calls. It takes no claim, because a slow download
// must not delay the next snapshot. If a prune removes a file that restic needs, the call fails.
func (c *Controller) ReadFiles(ctx context.Context, s state.Snapshot, query transfer.FileQuery, content bool,
	w io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	repo, err := c.openSnapshot(ctx, &s)
	if err == nil {
		err = snapshotPath{repo, s.ID, path.Join(transfer.SnapshotPath, string(query.Path))}.read(ctx, query, content, w)
	}
	if isDamage(err) && c.store.MayBePersonal(s.Volume) {
		return errUnreadable
	}
	return userError(err)
}

// snapshotPath is an absolute path in a snapshot.
type snapshotPath struct {
	repo     *repository
	snapshot string
	path     string
}

// start runs a restic command on the path. Its output ends with its error. stop kills it, and waits for that.
func (p snapshotPath) start(ctx context.Context, command ...string) (output *bufio.Reader, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	out, in := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		in.CloseWithError(p.repo.resticTo(ctx, readOnly, in, append(command, "--no-lock", p.snapshot, p.path)...))
	}()
	return bufio.NewReaderSize(out, 64<<10), func() {
		cancel()
		out.Close()
		<-done
	}
}

func (p snapshotPath) read(ctx context.Context, query transfer.FileQuery, content bool, w io.Writer) error {
	var dump *bufio.Reader
	if content {
		var stop func()
		dump, stop = p.start(ctx, "dump")
		defer stop()
	}
	var err error
	response := transfer.FileResponse{File: transfer.FileInfo{Type: transfer.FileRegular}}
	if !content || !isFile(dump) {
		if response, err = p.list(ctx, query); err != nil {
			return err
		}
	}
	if content && response.File.Type == transfer.FileFolder { // the dump skips unreadable folders without an error
		if err := p.repo.restic(ctx, readOnly, "ls", "--recursive", "--no-lock", p.snapshot, p.path); err != nil {
			return err
		}
	}
	if err := response.Send(w); err != nil || !content {
		return err
	}
	switch response.File.Type {
	case transfer.FileRegular:
		_, err = io.Copy(w, dump)
	case transfer.FileFolder:
		err = copyRelative(w, dump, p.path)
	}
	return err
}

// isFile reports whether a dump is certainly that of a file, because it does not begin like a tar archive. That saves
// the listing, for which restic would also read all sibling folders.
func isFile(dump *bufio.Reader) bool {
	const block, magicAt = 512, 257
	head, err := dump.Peek(block)
	if err != nil {
		return err == io.EOF
	}
	return !bytes.HasPrefix(head[magicAt:], []byte("ustar")) && bytes.Count(head, []byte{0}) < block
}

// copyRelative copies restic's tar archive of a folder, and makes the names relative to it, as in an export.
func copyRelative(w io.Writer, dump io.Reader, folder string) error {
	in, out := tar.NewReader(dump), tar.NewWriter(w)
	for {
		h, err := in.Next()
		if err == io.EOF {
			_, err = io.Copy(io.Discard, dump) // ends with restic's error
			if err != nil {
				return err
			}
			return out.Close()
		} else if err != nil {
			return err
		}
		name, inside := strings.CutPrefix("/"+strings.TrimPrefix(h.Name, "/"), folder+"/")
		if !inside {
			return errUnreadable
		}
		h.Name, h.Format = "./"+name, tar.FormatPAX
		if out.WriteHeader(h) != nil { // its error names the file
			return errUnreadable
		}
		if _, err := io.Copy(out, in); err != nil {
			return err
		}
	}
}

// RestorePath is Restore for one file or folder, which keeps its path in the staging volume. It takes no claim.
func (c *Controller) RestorePath(ctx context.Context, s state.Snapshot, path []byte, node string,
	into transfer.Volume) error {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	repo, err := c.openSnapshot(ctx, &s)
	if err != nil {
		return userError(err)
	}
	restore := transfer.RestoreSnapshot{Volume: into, Password: repo.password, Snapshot: s.ID}
	call := transfer.Call{Job: transfer.RestoreSnapshotPath{Restore: restore, Path: path}}
	for range unclaimedAttempts {
		if err = newServer(repo, readOnly).run(ctx, c.cfg.Hosts, node, call); !isDamage(err) {
			break
		}
	}
	return userError(err)
}

// TakeSafetyFor is TakeSafety for an actor's request on any manager. It counts against the actor's rate limit.
func (c *Controller) TakeSafetyFor(ctx context.Context, a auth.Actor, v state.VolumeRef) (state.Snapshot, error) {
	r := requestFor(input{Volume: v, Reason: state.SnapshotSafety, User: a.User.ID})
	r.Actor, r.Key = a, kindName+"/"+uuid.NewString() // a snapshot in progress may have missed the latest changes
	return c.request(ctx, r)
}
