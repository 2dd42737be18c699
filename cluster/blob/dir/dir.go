// Package dir implements blob.Store on a local or network file system. Each object is a plain file, so other programs
// can read and copy the store.
//
// Invariants:
//   - An object is written to a temporary file, synced and renamed, so readers never see a partial object.
//   - The root is opened for each operation and never created, so a mount or an unmount takes effect immediately.
//   - Symbolic links cannot lead outside the root.
package dir

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
	"time"

	"kiosc/cluster/blob"
)

const (
	// tempDir holds uploads in progress. It is not part of the key space.
	tempDir = ".uploads"
	// chunkSize is the unit in which disk space is reserved.
	chunkSize = 256 << 10
	// publishAttempts bounds how often an upload recreates its directory.
	publishAttempts = 100
)

// Store is a directory of objects.
type Store struct {
	Root string
	// Reserve, if set, is called before n more bytes of an object are written, which then has total bytes. An error
	// aborts the upload. release is called after the write.
	Reserve func(n, total int64) (release func(), err error)
}

// open does not wrap its error: a missing root must not look like a missing object.
func (s Store) open(ctx context.Context) (*os.Root, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(s.Root)
	if err != nil {
		return nil, errors.New(err.Error())
	}
	return root, nil
}

func (s Store) openFor(ctx context.Context, key string) (*os.Root, error) {
	if err := blob.CheckKey(key); err != nil {
		return nil, err
	}
	if first, _, _ := strings.Cut(key, "/"); first == tempDir {
		return nil, fmt.Errorf("the key %q is reserved: %w", key, fs.ErrInvalid)
	}
	return s.open(ctx)
}

// Put implements blob.Store.
func (s Store) Put(ctx context.Context, key string, r io.Reader, size int64) error {
	root, err := s.openFor(ctx, key)
	if err != nil {
		return err
	}
	defer root.Close()
	if size > 0 && s.Reserve != nil { // fails early; the space is reserved chunk by chunk
		release, err := s.Reserve(size, size)
		if err != nil {
			return err
		}
		release()
	}
	if err := root.MkdirAll(tempDir, 0o700); err != nil {
		return err
	}
	temp := path.Join(tempDir, rand.Text())
	f, err := root.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err = s.fill(ctx, f, blob.Exactly(r, size)); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = publish(root, temp, key)
	}
	if err != nil {
		root.Remove(temp) // or else by RemoveAbandoned
	}
	return err
}

func (s Store) fill(ctx context.Context, f *os.File, r io.Reader) error {
	buffer := make([]byte, chunkSize)
	for total := int64(0); ; {
		n, readErr := blob.Fill(r, buffer)
		if readErr != nil && readErr != io.EOF {
			return readErr
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		total += int64(n)
		if err := s.write(f, buffer[:n], total); err != nil || readErr == io.EOF {
			return err
		}
	}
}

func (s Store) write(f *os.File, chunk []byte, total int64) error {
	if s.Reserve != nil {
		release, err := s.Reserve(int64(len(chunk)), total)
		if err != nil {
			return err
		}
		defer release()
	}
	_, err := f.Write(chunk)
	return err
}

// publish renames the file and syncs the directories that lead to it.
func publish(root *os.Root, temp, key string) (err error) {
	// A concurrent Delete can remove the empty directory. If that happens during MkdirAll, the error is fs.ErrExist.
	for range publishAttempts {
		if err = root.MkdirAll(path.Dir(key), 0o700); err == nil {
			err = root.Rename(temp, key)
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	for dir := key; err == nil && dir != "."; {
		dir = path.Dir(dir)
		var f *os.File
		if f, err = root.Open(dir); err == nil {
			err = errors.Join(f.Sync(), f.Close())
		}
	}
	return err
}

// Get implements blob.Store.
func (s Store) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if offset < 0 || length < -1 {
		return nil, fmt.Errorf("reading %s: invalid range: %w", key, fs.ErrInvalid)
	}
	root, err := s.openFor(ctx, key)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	if _, err := stat(root, key); err != nil {
		return nil, err
	}
	f, err := root.Open(key)
	if err != nil {
		return nil, err
	}
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		f.Close()
		return nil, err
	}
	if length < 0 {
		return f, nil
	}
	return struct {
		io.Reader
		io.Closer
	}{io.LimitReader(f, length), f}, nil
}

// Stat implements blob.Store.
func (s Store) Stat(ctx context.Context, key string) (blob.Info, error) {
	root, err := s.openFor(ctx, key)
	if err != nil {
		return blob.Info{}, err
	}
	defer root.Close()
	return stat(root, key)
}

func stat(root *os.Root, key string) (blob.Info, error) {
	info, err := root.Lstat(key)
	if errors.Is(err, syscall.ENOTDIR) || err == nil && !info.Mode().IsRegular() {
		err = &fs.PathError{Op: "stat", Path: key, Err: fs.ErrNotExist}
	}
	if err != nil {
		return blob.Info{}, err
	}
	return blob.Info{Key: key, Size: info.Size(), Modified: info.ModTime()}, nil
}

// List implements blob.Store.
func (s Store) List(ctx context.Context, prefix string, f func(blob.Info) error) error {
	if err := blob.CheckPrefix(prefix); err != nil {
		return err
	}
	root, err := s.open(ctx)
	if err != nil {
		return err
	}
	defer root.Close()
	start := path.Clean(prefix)
	return fs.WalkDir(root.FS(), start, func(key string, entry fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR):
			return nil
		case err != nil || ctx.Err() != nil:
			return errors.Join(err, ctx.Err())
		case entry.IsDir() && (key == tempDir || key == "lost+found"):
			return fs.SkipDir
		case !entry.Type().IsRegular() || key == start:
			return nil
		}
		info, err := stat(root, key)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		return f(info)
	})
}

// Delete implements blob.Store. It also removes the directories that become empty.
func (s Store) Delete(ctx context.Context, key string) error {
	root, err := s.openFor(ctx, key)
	if err != nil {
		return err
	}
	defer root.Close()
	if _, err = stat(root, key); err == nil {
		err = root.Remove(key)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for dir := path.Dir(key); err == nil && dir != "."; dir = path.Dir(dir) {
		err = root.Remove(dir)
	}
	return nil
}

// RemoveAbandoned removes the remains of interrupted uploads that were last written before a time.
func (s Store) RemoveAbandoned(ctx context.Context, before time.Time) error {
	root, err := s.open(ctx)
	if err != nil {
		return err
	}
	defer root.Close()
	entries, err := fs.ReadDir(root.FS(), tempDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		info, statErr := stat(root, path.Join(tempDir, entry.Name()))
		if statErr == nil && info.Modified.Before(before) {
			err = errors.Join(err, root.Remove(info.Key))
		}
	}
	return err
}
