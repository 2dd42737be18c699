package volumefs_test

import (
	"bytes"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"kiosc/agent/volumefs"
	"kiosc/cluster/transfer"
)

// browse returns the response for a path, and the content that follows it.
func (d tree) browse(query transfer.FileQuery) (r transfer.FileResponse, content string) {
	d.Helper()
	var out bytes.Buffer
	d.must(volumefs.Read(&out, d.dir, query, query.Limit == 0, new(volumefs.Progress)))
	d.must(r.Receive(&out))
	return r, out.String()
}

func (d tree) place(source tree, how transfer.Placement) (transfer.FileProblem, error) {
	var out bytes.Buffer
	var r transfer.FileResponse
	err := volumefs.Place(&out, d.dir, source.dir, how, new(volumefs.Progress))
	if err == nil {
		err = r.Receive(&out)
	}
	return r.Problem, err
}

func (d tree) requirePlace(want transfer.FileProblem, source tree, how transfer.Placement) {
	d.Helper()
	problem, err := d.place(source, how)
	d.must(err)
	require.Equal(d, want, problem)
	require.NoDirExists(d, d.path(transfer.WorkFolder))
}

func (d tree) owner(name string) string {
	s := d.stat(name)
	return fmt.Sprintf("%d:%d %o", s.Uid, s.Gid, s.Mode&0o7777)
}

func TestRead_PagesThroughALargeFolder(t *testing.T) {
	const total = 100_000
	d := newDisk(t, "nr_inodes=0")
	d.write("first", "")
	d.must(os.Mkdir(d.path("many"), 0o755))
	for i := range total {
		d.must(unix.Link(d.path("first"), d.path(fmt.Sprintf("many/%0255d", i))))
	}
	r, _ := d.browse(transfer.FileQuery{Path: []byte("many"), Offset: 50_000, Limit: total})
	require.Equal(t, total, r.Total)
	require.Len(t, r.Entries, transfer.MaxFileEntries, "which fit a message even with the longest names")
	require.Equal(t, fmt.Sprintf("%0255d", 50_000), string(r.Entries[0].Name))
	r, _ = d.browse(transfer.FileQuery{Path: []byte("many"), Offset: total - 1, Limit: 10})
	require.Len(t, r.Entries, 1)
}

func TestRead_OpensNoLinkOrSpecialFile(t *testing.T) {
	d, outside := newTree(t), newTree(t)
	outside.write("secret", "secret")
	d.must(os.Symlink(outside.dir, d.path("folder")))
	d.must(os.Symlink(outside.path("secret"), d.path("file")))
	d.must(unix.Mkfifo(d.path("fifo"), 0o644))
	for path, want := range map[string]string{"folder": "link", "file": "link", "fifo": "special",
		"folder/secret": "not in a folder", "fifo/x": "not in a folder", "gone": "not found"} {
		r, content := d.browse(transfer.FileQuery{Path: []byte(path)})
		require.Equal(t, want, string(r.File.Type)+string(r.Problem), path)
		require.Empty(t, content)
	}
}

func TestFiles_StayInsideWhileAFolderIsSwappedForALink(t *testing.T) {
	d, outside, source := newDisk(t, ""), newTree(t), newTree(t)
	outside.write("file", "outside")
	source.write("file", "inside")
	d.write("folder/file", "inside")
	d.must(os.Symlink(outside.dir, d.path("link")))
	var done atomic.Bool
	var swapping sync.WaitGroup
	defer swapping.Wait()
	defer done.Store(true)
	swapping.Go(func() {
		for !done.Load() {
			_ = unix.Renameat2(unix.AT_FDCWD, d.path("folder"), unix.AT_FDCWD, d.path("link"), unix.RENAME_EXCHANGE)
		}
	})
	for range 200 {
		_, content := d.browse(transfer.FileQuery{Path: []byte("folder/file")})
		require.Contains(t, []string{"inside", ""}, content)
		_, err := d.place(source, transfer.Placement{From: []byte("file"), To: []byte("folder/file"), Replace: true})
		d.must(err)
	}
	content, err := os.ReadFile(outside.path("file"))
	d.must(err)
	require.Equal(t, "outside", string(content))
}

func TestPlace_GivesUploadsTheOwnersOfTheirDestination(t *testing.T) {
	d, source := newDisk(t, ""), newTree(t)
	source.write("upload", "new")
	d.write("home/run.sh", "old")
	d.write(transfer.WorkFolder+"/new/left", "by a crash")
	d.must(os.Chown(d.path("home"), 1000, 100))
	d.must(os.Chown(d.path("home/run.sh"), 7, 8))
	d.must(unix.Chmod(d.path("home/run.sh"), 0o4750))
	upload := func(to string, replace bool) transfer.Placement {
		return transfer.Placement{From: []byte("upload"), To: []byte(to), Replace: replace, Uploaded: true}
	}
	d.requirePlace("", source, upload("home/a/b/file", false))
	require.Equal(t, "1000:100 755", d.owner("home/a/b"))
	require.Equal(t, "1000:100 644", d.owner("home/a/b/file"))
	d.requirePlace(transfer.FileExists, source, upload("home/run.sh", false))
	d.requirePlace(transfer.FileOtherType, source, upload("home", true))
	d.requirePlace("", source, upload("home/run.sh", true))
	require.Equal(t, "7:8 750", d.owner("home/run.sh"))
}

func TestPlace_ChangesNothingIfTheFilesDoNotFit(t *testing.T) {
	d, source := newDisk(t, "size=4m"), newTree(t)
	d.write("file", random(1<<20))
	source.write("small", random(1<<20))
	source.write("large", random(8<<20))
	how := transfer.Placement{From: []byte("small"), To: []byte("second"), MaxBytes: 3 << 19}
	d.requirePlace(transfer.FileOverLimit, source, how)
	how.To, how.Replace = []byte("file"), true
	d.requirePlace("", source, how)

	_, err := d.place(source, transfer.Placement{From: []byte("large"), To: []byte("file"), Replace: true})
	require.ErrorIs(t, err, volumefs.ErrDiskFull)
	require.EqualValues(t, 1<<20, d.stat("file").Size)
	require.NoDirExists(t, d.path(transfer.WorkFolder))
}

func TestPlace_KeepsTheOwnerOfAReplacedFolder(t *testing.T) {
	d, source := newTree(t), newTree(t)
	d.write("notebooks/old", "")
	d.must(os.Chown(d.path("notebooks"), 1000, 100))
	d.must(unix.Chmod(d.path("notebooks"), 0o2750))
	source.write("upload/new", "")
	d.requirePlace("", source, transfer.Placement{From: []byte("upload"), To: []byte("notebooks"), Replace: true,
		Uploaded: true})
	require.Equal(t, "1000:100 2750", d.owner("notebooks"))
	require.Regexp(t, "^1000:100 ", d.owner("notebooks/new"))
}

func TestPlace_CountsALargeReplacementBesideTheOldFile(t *testing.T) {
	d, source := newTree(t), newTree(t)
	content := string(bytes.Repeat([]byte{1}, 65<<20))
	d.write("file", content)
	source.write("new", content)
	how := transfer.Placement{From: []byte("new"), To: []byte("file"), Replace: true, MaxBytes: 100 << 20}
	d.requirePlace(transfer.FileOverLimit, source, how)
}
