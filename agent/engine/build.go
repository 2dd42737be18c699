package engine

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/pkg/jsonmessage"
)

// buildTimeout bounds the making of an image of one file.
const buildTimeout = 2 * time.Minute

// RunningBinary returns a link that, unlike the binary's path, still leads to it after an upgrade.
func RunningBinary() string { return fmt.Sprintf("/proc/%d/exe", os.Getpid()) }

// BuildFromBinary creates an image with only a binary, as /kiosc, and its shared libraries. instructions are Dockerfile
// lines such as USER. An image with the same files and entrypoint is left as it is.
func (e *Engine) BuildFromBinary(ctx context.Context, ref, binary string, entrypoint, instructions []string) error {
	e.helperImages.mu.Lock()
	defer e.helperImages.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, buildTimeout)
	defer cancel()
	layer, err := e.helperImages.layer(ctx, binary, nil)
	if err != nil {
		return fmt.Errorf("reading the binary for the image: %w", err)
	}
	there, err := e.docker.ImageInspect(ctx, ref)
	if err != nil && !errdefs.IsNotFound(err) {
		return explain(err, "inspecting the image")
	}
	// Labels prove nothing, because any image can have them.
	if slices.Equal(there.RootFS.Layers, []string{"sha256:" + layer.digest}) && there.Config != nil &&
		slices.Equal(there.Config.Entrypoint, entrypoint) {
		return nil
	}
	command, err := json.Marshal(entrypoint)
	if err != nil {
		return fmt.Errorf("encoding the entrypoint: %w", err)
	}
	changes := []string{"ENTRYPOINT " + string(command), "LABEL " + labelBinary + "=" + layer.digest}
	if len(layer.files) > 1 {
		changes = append(changes, "ENV LD_LIBRARY_PATH="+libraryDir)
	}
	return e.importLayer(ctx, ref, layer.pack, append(changes, instructions...))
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
