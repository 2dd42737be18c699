package sizes

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/rpc"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"kiosc/agent/engine"
	"kiosc/agent/helper"
)

// probe has access to Docker's data root.
type probe interface {
	// size measures a directory below the data root. The error is fs.ErrNotExist if it is gone.
	size(ctx context.Context, dir string) (int64, error)
	// reserve sets the size of the reserve.
	reserve(ctx context.Context, bytes int64) error
}

// withProbe calls use until that returns or the probe fails. An agent without root's access to the data root, as in
// the packaged systemd unit or in a Docker container, keeps a helper container running.
func withProbe(ctx context.Context, e *engine.Engine, use func(context.Context, probe)) error {
	root, err := e.DataRoot(ctx)
	if err != nil {
		return err
	}
	local, err := e.Local(ctx)
	if err != nil {
		return err
	}
	if local && readsAnyDirectory() {
		if p, err := openDirect(root.Path, filepath.Join(root.Path, "tmp")); err == nil {
			defer p.file.Close()
			use(ctx, p)
			return nil
		}
	}
	return withHelper(ctx, e, root, use)
}

func readsAnyDirectory() bool {
	var sets [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0])
	return err == nil && sets[0].Effective&(1<<unix.CAP_DAC_OVERRIDE|1<<unix.CAP_DAC_READ_SEARCH) != 0
}

// direct is a probe in this process.
type direct struct {
	root string
	file *os.File // the reserve
}

func openDirect(root, reserveDir string) (*direct, error) {
	file, err := os.CreateTemp(reserveDir, "kiosc-reserve-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &direct{root, file}, nil
}

func (p *direct) size(ctx context.Context, dir string) (int64, error) {
	return allocated(ctx, filepath.Join(p.root, dir))
}

func (p *direct) reserve(_ context.Context, bytes int64) error {
	if err := p.file.Truncate(bytes); err != nil || bytes == 0 {
		return err
	}
	return unix.Fallocate(int(p.file.Fd()), 0, 0, bytes)
}

const (
	helperMode = "sizes"
	helperRoot = "/docker"
	// gone is the size of a directory that does not exist.
	gone = -1
)

func init() {
	helper.Register(helperMode, func(conn *helper.Conn, _ []string) error {
		p, err := openDirect(helperRoot, engine.HelperScratch)
		if err != nil {
			return err
		}
		defer p.file.Close()
		server := rpc.NewServer()
		if err := server.RegisterName(helperMode, service{p}); err != nil {
			return err
		}
		server.ServeConn(pipe{conn, func() {}})
		return nil
	})
}

// service is a probe in a helper container, in the form that net/rpc needs.
type service struct{ probe }

// Size serves probe.size.
func (s service) Size(dir string, bytes *int64) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), measureTimeout)
	defer cancel()
	if *bytes, err = s.size(ctx, dir); errors.Is(err, fs.ErrNotExist) {
		*bytes, err = gone, nil
	}
	return err
}

// Reserve serves probe.reserve.
func (s service) Reserve(bytes int64, _ *int64) error { return s.reserve(context.Background(), bytes) }

// pipe calls ended when reading fails. It leaves closing to the stream's owner.
type pipe struct {
	io.ReadWriter
	ended func()
}

func (p pipe) Read(b []byte) (int, error) {
	n, err := p.ReadWriter.Read(b)
	if err != nil {
		p.ended()
	}
	return n, err
}

func (pipe) Close() error { return nil }

func withHelper(ctx context.Context, e *engine.Engine, root engine.DataRoot, use func(context.Context, probe)) error {
	h := engine.Helper{Mode: helperMode, HostDirs: make(map[string]string), Scratch: true}
	for _, dir := range root.Dirs {
		h.HostDirs[filepath.Join(helperRoot, dir)] = filepath.Join(root.Path, dir)
	}
	return e.RunHelper(ctx, h, func(stream *engine.HelperStream) error {
		alive, cancel := context.WithCancel(ctx)
		defer cancel()
		unread := make(chan struct{})
		use(alive, remote{rpc.NewClient(pipe{stream, sync.OnceFunc(func() {
			cancel()
			close(unread)
		})})})
		stream.Close()
		<-unread
		return errors.New("the helper container has stopped")
	})
}

// remote is the client of a service.
type remote struct{ client *rpc.Client }

func (p remote) call(ctx context.Context, method string, arg any) (int64, error) {
	var result int64
	select {
	case done := <-p.client.Go(helperMode+"."+method, arg, &result, nil).Done:
		return result, done.Error
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func (p remote) size(ctx context.Context, dir string) (int64, error) {
	bytes, err := p.call(ctx, "Size", dir)
	if bytes == gone {
		return 0, fs.ErrNotExist
	}
	return bytes, err
}

func (p remote) reserve(ctx context.Context, bytes int64) error {
	_, err := p.call(ctx, "Reserve", bytes)
	return err
}
