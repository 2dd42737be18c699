package oci_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob/dir"
	"kiosc/cluster/oci"
	"kiosc/cluster/oci/ocitest"
)

var app = ocitest.Image{Name: "app:1", Layers: []string{"base", "code", "base"}}

func renamed(files []ocitest.File, rename func(string) string) (out []ocitest.File) {
	for _, f := range files {
		out = append(out, ocitest.File{Name: rename(f.Name), Content: f.Content})
	}
	return out
}

func TestScan_ReadsEveryForm(t *testing.T) {
	classic := ocitest.Classic(app)
	layout, _ := ocitest.Layout(app, ocitest.Image{Platform: "unknown/unknown", Layers: []string{"attestation"}})
	reversed := slices.Clone(classic)
	slices.Reverse(reversed)
	encoder, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	for name, file := range map[string][]byte{
		"classic":         ocitest.Tar(classic),
		"gzip":            ocitest.Gzip(ocitest.Tar(classic)),
		"zstd":            encoder.EncodeAll(ocitest.Tar(classic), nil),
		"OCI":             ocitest.Tar(layout),
		"OCI with gzip":   ocitest.Gzip(ocitest.Tar(layout)),
		"both":            ocitest.Tar(slices.Concat(layout, classic)),
		"index first":     ocitest.Tar(reversed),
		"dot":             ocitest.Tar(renamed(classic, func(n string) string { return "./" + n })),
		"in a directory":  ocitest.Tar(renamed(classic, func(n string) string { return "app/" + n })),
		"backslashes":     ocitest.Tar(renamed(classic, strings.NewReplacer("/", `\`).Replace)),
		"macOS metadata":  ocitest.Tar(append(slices.Clone(classic), ocitest.File{Name: "._manifest.json"})),
		"repeated layer":  ocitest.Tar(slices.Delete(slices.Clone(classic), 2, 3)), // Docker writes a link instead
		"without trailer": bytes.TrimSuffix(ocitest.Tar(classic), make([]byte, 1024)),
	} {
		t.Run(name, func(t *testing.T) {
			images, err := oci.Scan(bytes.NewReader(file))
			require.NoError(t, err)
			require.Len(t, images, 1)
			image := images[0]
			require.Equal(t, app.ID(), image.Config.Digest)
			require.Equal(t, "app:1", image.Names[0])
			require.Equal(t, "linux/amd64", image.Platform)
			require.Len(t, image.Layers, 3)
			var contents []string
			require.NoError(t, image.Extract(bytes.NewReader(file), image.Blobs(), func(b oci.Blob, r io.Reader) error {
				content, err := io.ReadAll(r)
				require.Equal(t, b, oci.BlobOf(content))
				contents = append(contents, string(content))
				return err
			}))
			require.ElementsMatch(t, []string{string(app.Config()), "base", "code"}, contents)
		})
	}
}

func TestScan_ExplainsBadFiles(t *testing.T) {
	good := ocitest.Tar(ocitest.Classic(app))
	replaced := func(old, new string) []byte { return bytes.Replace(good, []byte(old), []byte(new), 1) }
	for want, file := range map[string][]byte{
		"not docker export":          ocitest.Tar([]ocitest.File{{Name: "etc/passwd", Content: []byte("root")}}),
		"contains no image":          nil,
		"incomplete":                 good[:len(good)/2+100],
		"incomplete, damaged":        ocitest.Gzip(good)[:200],
		"not a tar file":             []byte("FROM scratch\n"),
		"docker save -o":             append([]byte("\xff\xfe"), good...),
		"extract the tar file":       []byte("PK\x03\x04 and so on"),
		"manifest.json is not valid": replaced(`[{"Config"`, `[,"Config"`),
		"the layer sha256:":          replaced("code", "c0de"),
		"configuration is missing":   replaced("8080/tcp", "8081/tcp"),
		"more than 128 layers":       ocitest.Tar(ocitest.Classic(ocitest.Image{Layers: make([]string, 129)})),
	} {
		_, err := oci.Scan(bytes.NewReader(file))
		require.ErrorContains(t, err, want)
	}
}

func TestImage_IsOnlyWhatItsDigestsProve(t *testing.T) {
	other := ocitest.Image{Name: "app:1", Layers: []string{"forged"}}
	files, index := ocitest.Layout(app)
	images, err := oci.Scan(bytes.NewReader(ocitest.Tar(files)))
	require.NoError(t, err)
	require.True(t, images[0].Is(index))
	require.True(t, images[0].Is(app.ID()))
	require.False(t, images[0].Is(other.ID()))
	require.False(t, images[0].Is(""))

	// The genuine manifests are in the file, but the only complete image is another one.
	images, err = oci.Scan(bytes.NewReader(ocitest.Tar(slices.Concat(files[3:], ocitest.Classic(other)))))
	require.NoError(t, err)
	require.Len(t, images, 1)
	require.False(t, images[0].Is(index))
}

func TestPut_StoresOnlyMatchingContent(t *testing.T) {
	store, b := dir.Store{Root: t.TempDir()}, oci.BlobOf([]byte("layer"))
	for _, wrong := range []string{"", "laye", "LAYER", "layer and more"} {
		err := oci.Put(t.Context(), store, b, strings.NewReader(wrong))
		require.ErrorIs(t, err, oci.ErrMismatch)
		require.ErrorAs(t, err, new(oci.InputError))
	}
	require.ErrorIs(t, oci.Put(t.Context(), store, oci.Blob{Digest: b.Digest}, strings.NewReader("")), oci.ErrMismatch)
	require.NoFileExists(t, filepath.Join(store.Root, oci.Key(b.Digest)))
	require.NoError(t, oci.Put(t.Context(), store, b, strings.NewReader("layer")))
	require.ErrorIs(t, oci.Put(t.Context(), store, b, strings.NewReader("LAYER")), oci.ErrMismatch)
	require.NoError(t, oci.Copy(t.Context(), io.Discard, store, b), "a wrong upload leaves the blob intact")
}

// Other tools can read the store as an OCI layout, given an index.
func TestStored_IsAValidOCIImage(t *testing.T) {
	store, content := dir.Store{Root: t.TempDir()}, ocitest.Tar([]ocitest.File{{Name: "app"}})
	config := ocitest.Image{Layers: []string{string(content)}}.Config()
	stored, manifest := oci.NewStored(oci.BlobOf(config), []oci.Blob{oci.BlobOf(content)})
	for _, b := range [][]byte{content, config, manifest} {
		require.NoError(t, oci.Put(t.Context(), store, oci.BlobOf(b), bytes.NewReader(b)))
	}
	root := filepath.Join(store.Root, oci.Prefix)
	require.NoError(t, os.WriteFile(filepath.Join(root, "index.json"),
		fmt.Appendf(nil, `{"schemaVersion":2,"manifests":`+
			`[{"mediaType":"application/vnd.oci.image.manifest.v1+json","digest":%q,"size":%d}]}`, stored.Manifest.Digest,
			stored.Manifest.Size), 0o600))
	index, err := layout.ImageIndexFromPath(root)
	require.NoError(t, err)
	require.NoError(t, validate.Index(index, validate.Fast))
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestScan_MemoryIsIndependentOfTheLayers(t *testing.T) {
	const size = 64 << 20
	var header bytes.Buffer
	require.NoError(t, tar.NewWriter(&header).WriteHeader(&tar.Header{Name: "layer.tar", Size: size}))
	file := io.MultiReader(&header, strings.NewReader("{"), io.LimitReader(zeros{}, size-1),
		bytes.NewReader(ocitest.Tar(ocitest.Classic(app))))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := oci.Scan(file)
	require.NoError(t, err)
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(size*3/4))
}

func TestParseConfig_HistoryTakesNoMemory(t *testing.T) {
	config := []byte(`{"rootfs":{"type":"layers"},"history":[` + strings.Repeat("{},", oci.MaxConfig/4) + `{}]}`)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := oci.ParseConfig(config)
	require.NoError(t, err)
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(oci.MaxConfig))
}
