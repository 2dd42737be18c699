// Package oci reads and writes images: as the tar files of docker save, and as OCI blobs in a blob.Store.
//
// An image is reduced to its configuration and its uncompressed layers. Their digests are the same on every Docker
// Engine, so a layer is stored once, whichever engine or registry has compressed it.
//
// Invariants:
//   - No input is trusted: every digest is computed from the content, and no file name is used as a path.
//   - No layer is held in memory.
package oci

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"hash"
	"io"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"kiosc/cluster/msg"
)

// Limits of an image.
const (
	MaxLayers = 128 // Docker cannot run more
	MaxConfig = 4 << 20
	MaxBlob   = 1 << 40
)

// Blob identifies a configuration, a manifest or an uncompressed layer.
type Blob struct {
	Digest string
	Size   int64
}

// Valid reports whether the blob has a SHA-256 digest and a possible size.
func (b Blob) Valid() bool {
	h, err := v1.NewHash(b.Digest)
	return err == nil && h.Algorithm == "sha256" && b.Size >= 0 && b.Size <= MaxBlob
}

// BlobOf describes content that is in memory.
func BlobOf(content []byte) Blob {
	return Blob{fmt.Sprintf("sha256:%x", sha256.Sum256(content)), int64(len(content))}
}

func (b Blob) descriptor(mediaType types.MediaType) v1.Descriptor {
	h, _ := v1.NewHash(b.Digest) // callers pass valid blobs
	return v1.Descriptor{MediaType: mediaType, Digest: h, Size: b.Size}
}

// NewStored returns an image as the store has it, and its OCI manifest. The same image always has the same manifest.
func NewStored(config Blob, layers []Blob) (Stored, []byte) {
	m := v1.Manifest{SchemaVersion: 2, MediaType: types.OCIManifestSchema1,
		Config: config.descriptor(types.OCIConfigJSON), Layers: []v1.Descriptor{}}
	for _, layer := range layers {
		m.Layers = append(m.Layers, layer.descriptor(types.OCIUncompressedLayer))
	}
	content, _ := json.Marshal(m) // it has only strings and numbers
	return Stored{BlobOf(content), config, layers}, content
}

// Config is what Kiosc needs of an image's configuration.
type Config struct {
	OS, Architecture string
	// Layers are the digests of the uncompressed layers, lowest first.
	Layers []string
	// Ports and Volumes are declared by EXPOSE and VOLUME.
	Ports, Volumes map[string]struct{}
}

// Platform returns a name such as linux/amd64.
func (c Config) Platform() string { return fmt.Sprintf("%.20s/%.20s", c.OS, c.Architecture) }

// RunsOn reports whether a host can run an image, given their CPU architectures as in GOARCH.
func RunsOn(image, host string) bool {
	return image == "" || image == host || image == "386" && host == "amd64" || image == "arm" && host == "arm64"
}

// ParseConfig reads an image's configuration.
func ParseConfig(content []byte) (Config, error) {
	// Decoded as a v1.ConfigFile, a long history would take a hundred times its size.
	var file struct {
		OS, Architecture string
		RootFS           v1.RootFS
		Config           struct{ ExposedPorts, Volumes map[string]struct{} }
	}
	switch err := json.Unmarshal(content, &file); {
	case err != nil:
		return Config{}, msg.Error(msg.New("the image's configuration is not valid: %s", err))
	case file.RootFS.Type != "layers":
		return Config{}, msg.Error("the image's configuration lists no layers")
	case len(file.RootFS.DiffIDs) > MaxLayers:
		return Config{}, msg.Error(msg.New("the image has more than %d layers", MaxLayers))
	}
	c := Config{OS: file.OS, Architecture: file.Architecture, Ports: file.Config.ExposedPorts,
		Volumes: file.Config.Volumes}
	for _, id := range file.RootFS.DiffIDs {
		c.Layers = append(c.Layers, id.String())
	}
	return c, nil
}

// ErrMismatch means that content differs from its digest or size.
var ErrMismatch = msg.Error("the content does not match its digest")

// verified fails instead of returning the last bytes of wrong content, so that a reader that stops at the expected
// size cannot miss the error.
type verified struct {
	r    io.Reader
	want Blob
	sum  hash.Hash
	read int64
	err  error
}

// Verify returns a reader that fails with ErrMismatch unless r has exactly the blob's content.
func (b Blob) Verify(r io.Reader) io.Reader { return verify(r, b) }

func verify(r io.Reader, want Blob) *verified { return &verified{r: r, want: want, sum: sha256.New()} }

func (v *verified) Read(p []byte) (n int, err error) {
	if v.err != nil {
		return 0, v.err
	}
	if left := v.want.Size - v.read; left > 0 {
		n, v.err = v.r.Read(p[:min(int64(len(p)), left)])
	}
	v.sum.Write(p[:n])
	v.read += int64(n)
	switch {
	case v.err != nil && v.err != io.EOF:
	case v.read == v.want.Size:
		v.err = v.finish()
	case v.err == io.EOF:
		v.err = ErrMismatch
	}
	if v.err != nil && v.err != io.EOF {
		return 0, v.err
	}
	return n, v.err
}

func (v *verified) finish() error {
	if fmt.Sprintf("sha256:%x", v.sum.Sum(nil)) != v.want.Digest {
		return ErrMismatch
	}
	if _, err := io.ReadFull(v.r, make([]byte, 1)); err != nil {
		return err
	}
	return ErrMismatch
}
