package bundle_test

import (
	"io"
	"io/fs"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/bundle"
)

// windowsFS lists the folder "junction" as Go does on Windows: irregular, and no folder until it is followed.
type windowsFS struct{ fstest.MapFS }

func (w windowsFS) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := w.MapFS.ReadDir(name)
	for i, e := range entries {
		if e.Name() == "junction" {
			info, _ := fstest.MapFS{"junction": {Mode: fs.ModeIrregular}}.Stat("junction")
			entries[i] = fs.FileInfoToDirEntry(info)
		}
	}
	return entries, err
}

func TestScan_ReparsePoints(t *testing.T) {
	synced := func(data string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte(data), Mode: fs.ModeIrregular | 0o666}
	}
	dir := fstest.MapFS{"data": {Mode: fs.ModeDir | fs.ModeIrregular}, "data/a.csv": synced("1"), "z.R": synced("2"),
		"kiosc.yaml": synced("title: A"), ".kioscignore": synced("junction/"), "junction/private.csv": {}}
	f, err := bundle.Scan(windowsFS{dir})
	require.NoError(t, err)
	require.Subset(t, f.Index, bundle.Index{regular("data/a.csv", "1"), regular("z.R", "2")})
	require.Equal(t, "title: A", f.Config)
	require.Equal(t, []bundle.Skip{{Path: "junction/", Reason: bundle.Ignored}}, f.Skipped)

	delete(dir, ".kioscignore")
	_, err = bundle.Scan(windowsFS{dir})
	require.ErrorContains(t, err, "junction is a junction; replace it with a copy")
}

// offlineFS fails to read one file or folder.
type offlineFS struct {
	fstest.MapFS
	name string
	err  error
}

type offlineFile struct {
	fs.File
	err error
}

func (f offlineFile) Read([]byte) (int, error) { return 0, f.err }

func (o offlineFS) Open(name string) (fs.File, error) {
	f, err := o.MapFS.Open(name)
	if name == o.name {
		f = offlineFile{f, o.err}
	}
	return f, err
}

func (o offlineFS) ReadDir(name string) ([]fs.DirEntry, error) {
	if name == o.name {
		return nil, o.err
	}
	return o.MapFS.ReadDir(name)
}

func TestScan_NamesWhatIsNotDownloaded(t *testing.T) {
	dir := fstest.MapFS{"data/a.csv": {Data: []byte("1")}, ".kioscignore": {Data: []byte("*.bam")}}
	for _, name := range []string{"data", "data/a.csv", ".kioscignore"} {
		for _, cause := range []error{syscall.ETIMEDOUT, io.EOF} {
			_, err := bundle.Scan(offlineFS{dir, name, cause})
			require.ErrorContains(t, err, "cannot read "+name+": ")
			require.ErrorContains(t, err, "make it available offline")
		}
	}
}

func TestPlaceholders_StopTheDeploymentUnlessTheirFileIsSkipped(t *testing.T) {
	for placeholder, original := range map[string]string{"data/.a.csv.icloud": "data/a.csv",
		".__init__.py.icloud": "__init__.py", "..kioscignore.icloud": ".kioscignore",
		".kiosc.yaml.icloud": "kiosc.yaml"} {
		for _, other := range [][]string{nil, {".kioscignore", ".*"}} {
			_, err := deployBoth(t, append(other, placeholder, "")...)
			require.ErrorContains(t, err, original+" is only an iCloud placeholder")
		}
	}
	published, err := deployBoth(t, ".kioscignore", "*.bam", ".reads.bam.icloud", "", "._.reads.bam.icloud", "",
		"..env.icloud", "")
	require.NoError(t, err)
	require.Empty(t, published)
}

func TestPlaceholders_AreSkippedIfListedOrStale(t *testing.T) {
	for _, line := range []string{"*.icloud", "data/.a.csv.icloud"} {
		published, err := deployBoth(t, ".kioscignore", line, "data/.a.csv.icloud", "")
		require.NoError(t, err, line)
		require.NotContains(t, published, "data/.a.csv.icloud")
	}
	published, err := deployBoth(t, ".a.csv.icloud", "", "a.csv", "1")
	require.NoError(t, err)
	require.Equal(t, []string{"a.csv"}, published)
}

func TestExecutables_AreGuessedOnlyWithoutPermissions(t *testing.T) {
	for mode, guessed := range map[fs.FileMode]bool{0: true, 0o666: true, 0o444: true, 0o644: false} {
		for content, magic := range map[string]bool{"#!/bin/sh\n": true, "\x7fELF\x02": true, "#": false, "": false} {
			f, err := bundle.Scan(fstest.MapFS{"run": {Data: []byte(content), Mode: mode}})
			require.NoError(t, err)
			want := regular("run", content)
			require.Equal(t, bundle.Index{want}, f.Index, "a folder on Unix has permissions")
			open := func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(content)), nil }
			f, err = bundle.Collect([]bundle.Entry{{Name: "run", Mode: mode, Size: int64(len(content)), Open: open}},
				nil, bundle.Digest)
			require.NoError(t, err)
			want.Executable = guessed && magic
			require.Equal(t, bundle.Index{want}, f.Index, "%v %q", mode, content)
		}
	}
}
