package versionarchive_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/oci"
	"kiosc/cluster/oci/ocitest"
	"kiosc/cluster/spec"
	"kiosc/cluster/versionarchive"
	"kiosc/cluster/versionarchive/archivetest"
)

var file, link, pack, source = archivetest.File, archivetest.Link, archivetest.Tar, archivetest.Source

type memorySpool map[oci.Blob][]byte

func (s memorySpool) Add(r io.Reader) (oci.Blob, error) {
	content, err := io.ReadAll(r)
	s[oci.BlobOf(content)] = content
	return oci.BlobOf(content), err
}

func (s memorySpool) Content(b oci.Blob) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(s[b]), 0, b.Size)
}

func accept(*versionarchive.Metadata) error { return nil }

func read(archive []byte) (*versionarchive.Archive, error) {
	return versionarchive.Read(bytes.NewReader(archive), memorySpool{}, 1<<20, accept)
}

func filesOf(t *testing.T, archive []byte) map[string]string {
	files := make(map[string]string)
	for _, e := range archivetest.Entries(t, bytes.NewReader(archive)) {
		files[e.Name] = e.Content
	}
	return files
}

func TestWrite_IsAnImageLayoutThatIsReadyToRun(t *testing.T) {
	files := filesOf(t, archivetest.Archive(t))
	require.JSONEq(t, `{"imageLayoutVersion":"1.0.0"}`, files["oci-layout"])
	blob := func(d v1.Descriptor) io.Reader {
		content := files["blobs/sha256/"+d.Digest.Hex]
		require.Equal(t, oci.Blob{Digest: d.Digest.String(), Size: d.Size}, oci.BlobOf([]byte(content)))
		return strings.NewReader(content)
	}
	index, err := v1.ParseIndexManifest(strings.NewReader(files["index.json"]))
	require.NoError(t, err)
	require.Len(t, index.Manifests, 2)
	var configs []*v1.ConfigFile
	entries := make(map[string]archivetest.Entry)
	for _, d := range index.Manifests {
		manifest, err := v1.ParseManifest(blob(d))
		require.NoError(t, err)
		config, err := v1.ParseConfigFile(blob(manifest.Config))
		require.NoError(t, err)
		configs = append(configs, config)
		for i, layer := range manifest.Layers {
			require.Equal(t, layer.Digest, config.RootFS.DiffIDs[i])
			for _, e := range archivetest.Entries(t, blob(layer)) {
				entries[e.Name] = e
			}
		}
	}
	require.Equal(t, v1.Config{User: "app", Cmd: []string{"python", "app.py"}, Env: []string{"PATH=/bin", "LEVEL=1"},
		WorkingDir: "/home/app/code", ExposedPorts: map[string]struct{}{"8000/tcp": {}}}, configs[0].Config)
	code := entries["home/app/code/bin/app.py"]
	require.Equal(t, []int{1000, 100, 0o755}, []int{code.Uid, code.Gid, int(code.Mode)}, "the app owns its code")
	home := entries["home/app/"]
	require.Equal(t, []int{1000, 0o750}, []int{home.Uid, int(home.Mode)}, "parents stay as they are")
	require.Contains(t, entries, "home/app/code/.wh..wh..opq", "the image's own files are hidden")
	require.Equal(t, "a = 1\n", entries["kiosc-deps/lib/a.py"].Content)
	require.Equal(t, "mnt/atlas/cells.h5", entries["mnt/atlas/latest.h5"].Linkname, "/data is a link to /mnt")
	served := "srv/files/containers/file/serve/" + archivetest.FileID
	require.Equal(t, served+"/genes.csv", entries[served+"/old name.csv"].Linkname)
	require.Equal(t, 1, bytes.Count(archivetest.Archive(t), []byte("print('atlas')")), "content is stored once")
}

func TestWrite_OmitsSecretsAndSiteDetails(t *testing.T) {
	archive := archivetest.Archive(t, func(_ *versionarchive.Content, s *spec.Spec) {
		s.Environment, s.SecretKeys = []byte(`{"TOKEN":"private"}`), []string{"TOKEN"}
		s.RegistryUser, s.RegistryPassword = "private", "private"
		s.Constraints, s.Labels = []string{"node.labels.rack==private"}, map[string]string{"contact": "private"}
		s.DataMounts = []spec.MountedData{{Mount: "scans", Path: "/scans"}}
	})
	require.NotContains(t, string(archive), "private")
	require.Contains(t, filesOf(t, archive)["README.md"],
		"## Not included\n\n- the value of the secret variable TOKEN\n- the data mount scans at /scans\n")
}

func TestWrite_DamagedContentLeavesNoIndex(t *testing.T) {
	lost := errors.New("lost")
	for name, damage := range map[string]func(*versionarchive.Content){
		"layer": func(c *versionarchive.Content) {
			c.Runtime.Open = func(b oci.Blob) io.ReadCloser { return source(make([]byte, b.Size))() }
		},
		"end of a volume": func(c *versionarchive.Content) {
			whole := c.Volumes[0]
			c.Volumes[0] = func() io.ReadCloser { return io.NopCloser(io.MultiReader(whole(), iotest.ErrReader(lost))) }
		},
		"small file": func(c *versionarchive.Content) { c.Files[0] = source([]byte("gene;count\n")) },
	} {
		c := archivetest.Content(t)
		damage(&c)
		var out bytes.Buffer
		err := versionarchive.Write(&out, c)
		require.True(t, errors.Is(err, lost) || errors.Is(err, oci.ErrMismatch), "%s: %v", name, err)
		require.NotContains(t, out.String(), "index.json", name)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

func TestWrite_MemoryDoesNotGrowWithAVolume(t *testing.T) {
	const size = 32 << 20
	c := archivetest.Content(t)
	c.Volumes[0] = func() io.ReadCloser {
		return oci.Pipe(func(w io.Writer) error {
			out := tar.NewWriter(w)
			err := out.WriteHeader(&tar.Header{Name: "large", Size: size})
			_, copyErr := io.CopyN(out, zeros{}, size)
			return errors.Join(err, copyErr, out.Close())
		})
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	require.NoError(t, versionarchive.Write(io.Discard, c))
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(size/2))
}

// The commands run with a docker that only prints its arguments.
func TestReadme_QuotesUserText(t *testing.T) {
	const odd = "a b'$(echo x)`echo y`\";"
	readme := filesOf(t, archivetest.Archive(t, func(c *versionarchive.Content, s *spec.Spec) {
		s.Title, c.Metadata.FileHost = odd+"\n```sh\necho title\n```", odd
		s.Environment, s.SecretKeys = []byte("{}"), []string{odd, "A\n```\necho"}
		s.DataMounts = []spec.MountedData{{Mount: "scans", Folder: odd, Path: "/" + odd}}
		s.Parameters, s.Init, s.GPUs, s.SharedMemory = map[string]string{"set": "choice a b"}, true, 2, 1<<20
	}))["README.md"]
	blocks := regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(readme, -1)
	require.Len(t, blocks, 2, readme)
	shell := exec.Command("sh", "-ec", `docker() { printf '%s\n' "$@"; }`+"\n"+blocks[0][1]+blocks[1][1])
	shell.Dir = "/"
	out, err := shell.CombinedOutput()
	require.NoError(t, err, string(out))
	require.Contains(t, string(out), "--network-alias\n"+odd+"\n")
	require.Contains(t, string(out), "--init\n--shm-size\n1048576\n--gpus\n2\n--env\n"+odd+"\n--env\nA ``` echo\n"+
		"--volume\n//scans/"+odd+":/"+odd+":ro\nkiosc.invalid/archive/a-b-echo-x-echo-y-sh-echo-title:v1\n")
	require.Contains(t, readme, "- set: choice a b\n")
	require.True(t, strings.HasSuffix(readme, "\";\n"), "the template ran to its end")
}

func requireSample(t *testing.T, a *versionarchive.Archive) {
	s, err := a.Metadata.Spec()
	require.NoError(t, err)
	require.Equal(t, []any{"Atlas", "v1", 8000, "python __KIOSC_MAIN_FILE__"},
		[]any{s.Title, a.Metadata.Version, s.Port, s.Command})
	require.Equal(t, s.Bundle, a.Code.Blob().Digest)
	require.Len(t, a.Image.Layers, 1, "only those of the runtime")
	var volume bytes.Buffer
	require.NoError(t, a.Volumes[0].WriteTar(&volume))
	entries := archivetest.Entries(t, &volume)
	require.Len(t, entries, 3)
	require.Equal(t, []any{"./", 1000, "cells.h5", "cells", "cells.h5"},
		[]any{entries[0].Name, entries[0].Uid, entries[1].Name, entries[1].Content, entries[2].Linkname})
	table, err := io.ReadAll(a.Files[0])
	require.NoError(t, err)
	require.Equal(t, "gene,count\n", string(table))
}

func TestRead_AcceptsRepackedArchives(t *testing.T) {
	archive := archivetest.Archive(t)
	repacked := func(prefix string, more ...archivetest.Entry) []byte {
		entries := archivetest.Entries(t, bytes.NewReader(archive))
		slices.Reverse(entries)
		for i := range entries {
			entries[i].Name, entries[i].Format = prefix+entries[i].Name, tar.FormatGNU
		}
		return pack(t, append(more, entries...)...)
	}
	encoder, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	golden, err := os.ReadFile(filepath.Join("testdata", "format-1.tar.gz"))
	require.NoError(t, err)
	for name, variant := range map[string][]byte{
		"as written": archive,
		"format 1":   golden,
		"gzip":       ocitest.Gzip(archive),
		"zstd":       encoder.EncodeAll(archive, nil),
		"reversed":   repacked("./"),
		"Windows":    repacked(`Atlas v1\`),
		"macOS": repacked("deposit/atlas/", archivetest.Dir("deposit/", 0), file("deposit/index.json", "other"),
			file("deposit/atlas/._kiosc-version.json", "\x00"), file("deposit/atlas/blobs/sha256/.DS_Store", "\x00")),
	} {
		t.Run(name, func(t *testing.T) {
			a, err := read(variant)
			require.NoError(t, err)
			requireSample(t, a)
			m, err := versionarchive.ReadMetadata(bytes.NewReader(variant))
			require.NoError(t, err)
			require.Equal(t, a.Metadata, m)
		})
	}
}

func TestRead_RejectsEveryTruncationAndMissingBlob(t *testing.T) {
	archive := archivetest.Archive(t)
	for size := 512; size < len(archive)-1024-512; size += 256 {
		_, err := read(archive[:size])
		require.ErrorContains(t, err, "incomplete or damaged", size)
	}
	packed := ocitest.Gzip(archive)
	_, err := read(packed[:len(packed)-4])
	require.ErrorContains(t, err, "incomplete or damaged")
	entries := archivetest.Entries(t, bytes.NewReader(archive))
	for i, e := range entries {
		if strings.HasPrefix(e.Name, "blobs/") {
			_, err := read(pack(t, slices.Delete(slices.Clone(entries), i, i+1)...))
			require.ErrorContains(t, err, "is missing", e.Name)
		}
	}
}

func TestRead_RejectsBadArchives(t *testing.T) {
	archive := archivetest.Archive(t)
	replaced := func(old, new string) []byte { return bytes.Replace(archive, []byte(old), []byte(new), 1) }
	forged := func(old, new string) []byte {
		return archivetest.Forge(t, archive, func(e *archivetest.Entry) {
			e.Content = strings.Replace(e.Content, old, new, 1)
		})
	}
	withEntries := func(more ...archivetest.Entry) []byte {
		return archivetest.Forge(t, archive, func(e *archivetest.Entry) {
			if strings.Contains(e.Content, "mnt/atlas/cells.h5") {
				e.Content = string(pack(t, more...))
			}
		})
	}
	var zipped bytes.Buffer
	w := zip.NewWriter(&zipped)
	_, _ = w.Create("atlas-v1.tar")
	require.NoError(t, w.Close())
	saved, _ := ocitest.Layout(ocitest.Image{Name: "app:1", Layers: []string{"base"}})
	entries := archivetest.Entries(t, bytes.NewReader(archive))
	const refused = "of a layer is not allowed"
	for name, c := range map[string]struct {
		archive []byte
		want    string
	}{
		"empty":            {nil, "not the archive of a published version"},
		"web page":         {bytes.Repeat([]byte("<html>"), 200), "not the archive of a published version"},
		"docker save":      {ocitest.Tar(saved), "kiosc image push"},
		"zip":              {zipped.Bytes(), "Extract the tar file"},
		"UTF-16":           {append([]byte("\xff\xfe"), archive...), "PowerShell"},
		"two versions":     {pack(t, append(entries, entries[0])...), "more than one version"},
		"too large":        {ocitest.Gzip(pack(t, file("0", string(make([]byte, 2<<20))))), "larger than the limit"},
		"newer format":     {forged(`"format": 1,`, `"format": 2, "title": [],`), "has format 2"},
		"newer setting":    {forged(`"timeout"`, `"time_travel"`), `setting "time_travel"`},
		"wrong type":       {forged(`"timeout": 60`, `"timeout": []`), "timeout has the wrong type"},
		"changed blob":     {replaced("print('atlas')", "print('other')"), "does not match its digest"},
		"changed metadata": {replaced("8000", "9000"), "kiosc-version.json does not match its digest"},
		"other code":       {forged("print('atlas')", "print('other')"), "the code does not match its digest"},
		"other small file": {forged("gene,count", "gene;count"), `"genes.csv" does not match`},
		"unknown volume":   {forged(`"name": "data"`, `"name": "more"`), `"volume:more" is missing`},
		"outside":          {withEntries(file("mnt/atlas/../../etc/passwd", "")), refused},
		"absolute":         {withEntries(file("/mnt/atlas/a", "")), refused},
		"below a link": {withEntries(link(tar.TypeSymlink, "mnt/atlas/a", "/"), file("mnt/atlas/a/b/c", "")),
			refused},
		"over a link":   {withEntries(link(tar.TypeSymlink, "mnt/atlas/a", "/b"), file("mnt/atlas/a", "")), refused},
		"top is a link": {withEntries(link(tar.TypeSymlink, "mnt/atlas", "/")), refused},
		"hard link out": {withEntries(link(tar.TypeLink, "mnt/atlas/a", "etc/passwd")), refused},
		"device":        {withEntries(link(tar.TypeBlock, "mnt/atlas/disk", "")), refused},
		"hard link to a link": {withEntries(link(tar.TypeSymlink, "mnt/atlas/a", "/"),
			link(tar.TypeLink, "mnt/atlas/b", "mnt/atlas/a"), file("mnt/atlas/b/c", "")), refused},
		"code links out": {archivetest.Archive(t, func(c *versionarchive.Content, _ *spec.Spec) {
			c.Code = source(pack(t, file("a", "a"), link(tar.TypeSymlink, "b", "../../etc")))
		}), "points outside the folder"},
	} {
		_, err := read(c.archive)
		require.ErrorContains(t, err, c.want, name)
		require.NotEqual(t, fault.Internal, fault.CodeOf(err), name)
	}
}

func TestRead_LimitsTheExpansion(t *testing.T) {
	var head bytes.Buffer
	require.NoError(t, tar.NewWriter(&head).WriteHeader(&tar.Header{Name: "zeros", Size: 4 << 30}))
	bomb := append(ocitest.Gzip(head.Bytes()), bytes.Repeat(ocitest.Gzip(make([]byte, 1<<20)), 300)...)
	_, err := versionarchive.Read(bytes.NewReader(bomb), memorySpool{}, 5<<30, accept)
	require.ErrorContains(t, err, "more than 200 times")
}

func TestRead_ChecksTheMetadataBeforeTheBlobs(t *testing.T) {
	spool, conflict := memorySpool{}, errors.New("conflict")
	_, err := versionarchive.Read(bytes.NewReader(archivetest.Archive(t)), spool, 1<<20,
		func(*versionarchive.Metadata) error { return conflict })
	require.ErrorIs(t, err, conflict)
	require.Empty(t, spool)
}
