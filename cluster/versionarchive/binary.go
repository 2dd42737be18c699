package versionarchive

import (
	"archive/tar"
	"io"
	"os"
	"runtime"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"kiosc/cluster/oci"
)

// BinaryImage returns an image that has only a static binary for this machine's architecture, and runs one of its
// commands as the user nobody.
func BinaryImage(binary, command string) (Base, error) {
	write := func(w io.Writer) error {
		f, err := os.Open(binary)
		if err != nil {
			return err
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			return err
		}
		out := tar.NewWriter(w)
		h := tar.Header{Typeflag: tar.TypeReg, Name: "kiosc", Mode: 0o755, Size: info.Size(), ModTime: time.Unix(0, 0)}
		if err := out.WriteHeader(&h); err != nil {
			return err
		}
		if _, err := io.Copy(out, f); err != nil {
			return err
		}
		return out.Close()
	}
	layer, err := oci.Measure(write)
	config := v1.ConfigFile{
		OS:           "linux",
		Architecture: runtime.GOARCH,
		RootFS:       v1.RootFS{Type: "layers", DiffIDs: []v1.Hash{descriptor(layer, "").Digest}},
		Config:       v1.Config{Entrypoint: []string{"/kiosc", command}, User: "65534:65534"},
	}
	return Base{encode(config), []oci.Blob{layer}, func(oci.Blob) io.ReadCloser { return oci.Pipe(write) }}, err
}
