package engine

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/pkg/jsonmessage"
)

// buildTimeout bounds the making of an image of one file.
const buildTimeout = 2 * time.Minute

// BuildFromBinary makes an image that has one static binary, as /kiosc, and nothing else. An image of the same binary
// and entrypoint is left as it is.
func (e *Engine) BuildFromBinary(ctx context.Context, ref, binary string, entrypoint []string,
	labels map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, buildTimeout)
	defer cancel()
	f, err := os.Open(binary)
	if err != nil {
		return fmt.Errorf("opening the binary for the image: %w", err)
	}
	defer f.Close()
	program, size, err := e.program.read(f)
	if err != nil {
		return fmt.Errorf("reading the binary for the image: %w", err)
	}
	command, err := json.Marshal(entrypoint)
	if err != nil {
		return fmt.Errorf("encoding the entrypoint: %w", err)
	}
	sum := sha256.Sum256(append(program[:], command...))
	want := hex.EncodeToString(sum[:])
	there, err := e.docker.ImageInspect(ctx, ref)
	if err != nil && !errdefs.IsNotFound(err) {
		return explain(err, "inspecting the image")
	}
	if err == nil && there.Config != nil && there.Config.Labels[labelBinary] == want {
		return nil
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("reading the binary for the image: %w", err)
	}
	changes := []string{"ENTRYPOINT " + string(command), "LABEL " + labelBinary + "=" + want}
	for k, v := range labels {
		changes = append(changes, fmt.Sprintf("LABEL %s=%q", k, v))
	}
	return e.importLayer(ctx, ref, func(w io.Writer) error {
		archive := tar.NewWriter(w)
		return errors.Join(packFile(archive, "kiosc", f, size), archive.Close())
	}, changes)
}

// fileSum is the checksum of a file that is asked for again and again.
type fileSum struct {
	mu  sync.Mutex
	of  fs.FileInfo // nil before the first
	sum [sha256.Size]byte
}

// read returns the checksum and the size of a file. It leaves one alone that hasn't changed since the last time.
func (s *fileSum) read(f *os.File) (sum [sha256.Size]byte, size int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return sum, 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of != nil && os.SameFile(s.of, info) && s.of.Size() == info.Size() && s.of.ModTime().Equal(info.ModTime()) {
		return s.sum, info.Size(), nil
	}
	all := sha256.New()
	if _, err := io.Copy(all, f); err != nil {
		return sum, 0, err
	}
	s.of, s.sum = info, [sha256.Size]byte(all.Sum(nil))
	return s.sum, info.Size(), nil
}

func (e *Engine) importLayer(ctx context.Context, ref string, pack func(io.Writer) error, changes []string) error {
	read, write := io.Pipe()
	packed := make(chan error, 1)
	go func() {
		err := pack(write)
		write.CloseWithError(err)
		packed <- err
	}()
	out, err := e.docker.ImageImport(ctx, image.ImportSource{Source: read, SourceName: "-"}, ref,
		image.ImportOptions{Changes: changes})
	if err == nil {
		err = errors.Join(readImport(out), out.Close())
	}
	read.CloseWithError(errors.New("the import has stopped reading"))
	if packErr := <-packed; err == nil {
		err = packErr
	}
	return explain(err, "importing the image "+strings.TrimSpace(ref))
}

// readImport waits for the end of an import. Docker tells a failure within its answer once that has begun.
func readImport(out io.Reader) error {
	for decoder := json.NewDecoder(out); ; {
		var m jsonmessage.JSONMessage
		switch err := decoder.Decode(&m); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case m.Error != nil:
			return m.Error
		}
	}
}

func packFile(archive *tar.Writer, name string, f io.Reader, size int64) error {
	err := archive.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: size, Typeflag: tar.TypeReg})
	if err == nil {
		_, err = io.CopyN(archive, f, size)
	}
	return err
}
