package bundle_test

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"kiosc/cluster/bundle"
	"kiosc/cluster/oci"
)

func pathsOf(f bundle.Folder) (kept, skipped []string) {
	for _, file := range f.Index {
		if !file.Dir {
			kept = append(kept, file.Path)
		}
	}
	for _, skip := range f.Skipped {
		skipped = append(skipped, skip.Path)
	}
	return kept, skipped
}

type zipFile struct {
	zip.FileHeader
	content string
}

func zipped(name, content string) zipFile {
	return zipFile{zip.FileHeader{Name: name, Method: zip.Deflate, NonUTF8: true}, content}
}

func zipOf(t *testing.T, files ...zipFile) []byte {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, f := range files {
		entry, err := w.CreateHeader(&f.FileHeader)
		require.NoError(t, err)
		_, err = io.WriteString(entry, f.content)
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return out.Bytes()
}

func readZip(t *testing.T, archive []byte, add func(io.Reader) (oci.Blob, error)) (bundle.Folder, error) {
	return bundle.ReadZip(t.Context(), io.NewSectionReader(bytes.NewReader(archive), 0, int64(len(archive))), add)
}

func TestSkipRules_AreTheSameForFoldersAndZips(t *testing.T) {
	ignore := "# raw data\n*.bam\n/top.txt\nraw/\nscratch\\big\nlogs/**\n!logs/keep.txt\n!.env.example\n{a}.txt\n"
	kept := []string{".Rprofile", ".env.example", "app.R", "logs/keep.txt", "renv.lock", "renv/activate.R", "sub/raw",
		"sub/top.txt"}
	skipped := map[string]string{".git/": "config", ".env": "", "sub/.Renviron": "", "renv/library/": "R/shiny",
		"node_modules/": "a/b", "myenv/": "pyvenv.cfg", "tools/": "conda-meta/history", "deep/er/x.bam": "",
		"top.txt": "", "raw/": "patients.csv", "scratch/big/": "a", "logs/1.log": "", ".DS_Store": "", "{a}.txt": ""}
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(ignore)
	require.NoError(t, err)
	for _, ignore := range []string{ignore, "\ufeff" + strings.ReplaceAll(ignore, "\n", " \r\n"), utf16} {
		dir := fstest.MapFS{".kioscignore": {Data: []byte(ignore)}, "kiosc.yaml": {Data: []byte("\ufefftitle: A\r\n")}}
		var want []string
		for _, name := range kept {
			dir[name] = &fstest.MapFile{Data: []byte(name)}
		}
		for name, inside := range skipped {
			dir[name+inside], want = &fstest.MapFile{}, append(want, name)
		}
		var files []zipFile
		for name, f := range dir {
			files = append(files, zipped("App/"+name, string(f.Data)))
		}
		scanned, err := bundle.Scan(dir)
		require.NoError(t, err)
		unzipped, err := readZip(t, zipOf(t, files...), bundle.Digest)
		require.NoError(t, err)
		for _, f := range []bundle.Folder{scanned, unzipped} {
			gotKept, gotSkipped := pathsOf(f)
			require.Equal(t, kept, gotKept)
			require.ElementsMatch(t, want, gotSkipped)
			require.Equal(t, "title: A\n", f.Config)
		}
	}
}

func TestScan_NamesABadIgnoreRule(t *testing.T) {
	_, err := bundle.Scan(fstest.MapFS{".kioscignore": {Data: []byte("a\n[b\n")}, "app.R": {}})
	require.ErrorContains(t, err, "line 2 of .kioscignore")
	_, err = bundle.Scan(fstest.MapFS{"data/.kioscignore": {Data: []byte("*.csv")}, "data/patients.csv": {}})
	require.ErrorContains(t, err, "data/.kioscignore would have no effect")
}

func TestScan_FollowsNoLink(t *testing.T) {
	dir := fstest.MapFS{"gro\u0308ße.csv": {Data: []byte("1"), Mode: 0o755}, "pipe": {Mode: fs.ModeNamedPipe},
		"latest": {Mode: fs.ModeSymlink, Data: []byte("gro\u0308ße.csv")}}
	f, err := bundle.Scan(dir)
	require.NoError(t, err)
	data := regular("größe.csv", "1")
	data.Executable = true
	require.Equal(t, bundle.Index{data, {Path: "latest", Link: "größe.csv"}}, f.Index)
	require.Equal(t, []bundle.Skip{{Path: "pipe", Reason: bundle.Special}}, f.Skipped)
	_, err = f.Open("größe.csv")
	require.NoError(t, err)

	dir["home"] = &fstest.MapFile{Mode: fs.ModeSymlink, Data: []byte("../..")}
	_, err = bundle.Scan(dir)
	require.ErrorContains(t, err, `the link home points outside`)
}

func TestZip_OfWindowsAndMacOS(t *testing.T) {
	extra := zipped("Bericht/www/gr?.css", "b")
	field := append(binary.LittleEndian.AppendUint32([]byte{1}, crc32.ChecksumIEEE([]byte(extra.Name))),
		"Bericht/www/größe.css"...)
	extra.Extra = append([]byte{0x75, 0x70, byte(len(field)), 0}, field...)
	for name, files := range map[string][]zipFile{
		"plain":      {zipped("index.html", "a"), zipped("www/größe.css", "b")},
		"Explorer":   {zipped("Bericht/", ""), zipped("Bericht/index.html", "a"), zipped("Bericht/www/gr\x94\xe1e.css", "b")},
		"PowerShell": {zipped(`Bericht\index.html`, "a"), zipped(`Bericht\www\`, ""), zipped(`Bericht\www\größe.css`, "b")},
		"WinZip":     {zipped("Bericht/index.html", "a"), extra},
		"Finder": {zipped("Bericht/index.html", "a"), zipped("Bericht/www/gro\u0308ße.css", "b"), zipped(".DS_Store", ""),
			zipped("__MACOSX/Bericht/._index.html", "x"), zipped("Bericht/.DS_Store", "x")},
		"wrapped twice": {zipped("./a/b/index.html", "a"), zipped("./a/b/www/größe.css", "b"), zipped("./", "")},
	} {
		f, err := readZip(t, zipOf(t, files...), bundle.Digest)
		require.NoError(t, err, name)
		require.Equal(t, bundle.Index{regular("index.html", "a"), {Path: "www", Dir: true}, regular("www/größe.css", "b")},
			f.Index, name)
	}
}

func TestZip_IsRejectedBeforeItIsUnpacked(t *testing.T) {
	declared := func(size uint64, flags, method uint16) []byte {
		var out bytes.Buffer
		w := zip.NewWriter(&out)
		_, err := w.CreateRaw(&zip.FileHeader{Name: "a", UncompressedSize64: size, Flags: flags, Method: method})
		require.NoError(t, err)
		require.NoError(t, w.Close())
		return out.Bytes()
	}
	var many []zipFile
	for i := range bundle.MaxFiles + 3 {
		many = append(many, zipFile{FileHeader: zip.FileHeader{Name: fmt.Sprint(i)}})
	}
	good := zipOf(t, zipped("a", "a"))
	for want, archives := range map[string][][]byte{
		"not a relative path": {zipOf(t, zipped("../a", "")), zipOf(t, zipped(`..\a`, "")), zipOf(t, zipped("/a", "")),
			zipOf(t, zipped(`C:\a`, ""))},
		"not a zip file":     {nil, []byte("<html>"), good[:len(good)-10]},
		"up to 2 GiB":        {declared(3<<30, 0, 0), declared(1<<63, 0, 0)},
		"200 times its size": {declared(1<<30, 0, 0)},
		"up to 20000 files":  {zipOf(t, many...)},
		"encrypted":          {declared(1, 1, 0)},
		"compression method": {declared(1, 0, 9)},
		"no files":           {zipOf(t), zipOf(t, zipped(".env", "A=1"))},
	} {
		for _, archive := range archives {
			_, err := readZip(t, archive, func(io.Reader) (oci.Blob, error) { panic("unpacked") })
			require.ErrorContains(t, err, want)
		}
	}
	_, err := readZip(t, declared(5, 0, 0), bundle.Digest)
	require.ErrorContains(t, err, "damaged")

	link := zipped("a/l", "../../etc")
	link.SetMode(fs.ModeSymlink)
	_, err = readZip(t, zipOf(t, link, zipped("b", "")), bundle.Digest)
	require.ErrorContains(t, err, "points outside")
}

// R Markdown copies kiosc.yaml into _site, and editors leave backups.
func TestSkipRules_KeepCopiesOfTheSettingsOut(t *testing.T) {
	copies := []string{"Kiosc.yml", "_site/kiosc.yaml", "kiosc.yaml.bak", "kiosc.yaml~"}
	dir := fstest.MapFS{"kiosc.yaml": {Data: []byte("title: A")}, "_site/index.html": {}}
	for _, name := range copies {
		dir[name] = &fstest.MapFile{}
	}
	var files []zipFile
	for name, f := range dir {
		files = append(files, zipped("App/"+name, string(f.Data)))
	}
	scanned, err := bundle.Scan(dir)
	require.NoError(t, err)
	unzipped, err := readZip(t, zipOf(t, files...), bundle.Digest)
	require.NoError(t, err)
	for _, f := range []bundle.Folder{scanned, unzipped} {
		kept, skipped := pathsOf(f)
		require.Equal(t, []any{[]string{"_site/index.html"}, copies, "title: A"}, []any{kept, skipped, f.Config})
	}
}

func TestSelect_BoundsTheWorkForPatterns(t *testing.T) {
	selectWith := func(pattern string, names int, suffix string) error {
		entries := []bundle.Entry{{Name: bundle.IgnoreFile, Open: func() (io.ReadCloser, error) {
			return io.NopCloser(strings.NewReader(strings.Repeat(pattern+"\n", 500))), nil
		}}}
		for i := range names {
			entries = append(entries, bundle.Entry{Name: fmt.Sprint(i, suffix)})
		}
		_, _, err := bundle.Select(t.Context(), entries)
		return err
	}
	require.NoError(t, selectWith("raw-data-of-2024*.bam", 2000, "-figure-of-the-report.png"))
	require.ErrorContains(t, selectWith("x*"+strings.Repeat("a", 190), 200, strings.Repeat("a", 2000)),
		"too many or too long patterns")
}
