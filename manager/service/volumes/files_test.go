package volumes_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/timeline"
	"kiosc/manager/service/volumes"
)

func (s *site) put(user string, v state.VolumeRef, path, content string, replace bool) (client.VolumeWrite, error) {
	in := client.VolumeUploadInput{Path: path, Replace: replace}
	return s.Upload(s.T.Context(), s.as(user), v, in, strings.NewReader(content))
}

func (s *site) get(user string, v state.VolumeRef, path, snapshot string) (string, error) {
	d, err := s.Download(s.T.Context(), s.as(user), v, client.VolumeDownloadInput{Path: path, Snapshot: snapshot})
	if err != nil {
		return "", err
	}
	defer d.Close()
	content, err := io.ReadAll(d)
	return string(content), err
}

func (s *site) requireFile(path, snapshot, want string) {
	s.T.Helper()
	got, err := s.get("owner", s.data, path, snapshot)
	require.NoError(s.T, err)
	require.Equal(s.T, want, got)
}

func TestFiles_PersonalVolumesStayPrivate(t *testing.T) {
	s := newSite(t)
	require.NoError(t, second(s.put("guest", s.personal, "diary.txt", "private", false)))
	require.NoError(t, second(s.put("owner", s.data, "shared.txt", "shared", false)))
	id := s.snapshot("guest", s.personal)
	restore := client.RestorePathInput{Path: "diary.txt", Beside: true}
	for _, user := range []string{"owner", "root"} {
		for _, snapshot := range []string{"", id} {
			in := client.VolumeFilesInput{Snapshot: snapshot}
			refused(t, fault.Forbidden, second(s.Files(t.Context(), s.as(user), s.personal, in)))
			refused(t, fault.Forbidden, second(s.get(user, s.personal, "diary.txt", snapshot)))
		}
		refused(t, fault.Forbidden, second(s.put(user, s.personal, "new", "", false)))
		refused(t, fault.Forbidden, second(s.RestorePath(t.Context(), s.as(user), s.personal, restore)))
	}
	refused(t, fault.Invalid, second(s.get("owner", s.data, "diary.txt", id)))
	require.NoError(t, second(s.get("guest", s.personal, "diary.txt", id)))
	require.NoError(t, second(s.RestorePath(t.Context(), s.as("guest"), s.personal, restore)))
	s.requireFile("shared.txt", "", "shared")

	events := func(user string) string {
		list, err := s.Site.Service.Timeline.List(s.as(user), s.Project, timeline.Filter{})
		require.NoError(t, err)
		text, err := json.Marshal(list)
		require.NoError(t, err)
		return string(text)
	}
	require.Equal(t, 2, strings.Count(events("root"), "volume_download"))
	require.Equal(t, 2, strings.Count(events("root"), "/shared.txt"))
	require.NotContains(t, events("root"), "diary")
	require.NotContains(t, events("guest"), "shared.txt")
}

func TestUpload_ReplacesOnlyAfterASafetySnapshot(t *testing.T) {
	s := newSite(t)
	require.NoError(t, second(s.put("owner", s.data, "a/file", "first", false)))
	require.ErrorIs(t, second(s.put("owner", s.data, "a/file", "second", false)), volumes.ErrFileExists)
	s.hosts.BeforeSafety(func() error { return fault.New(fault.NoRoom, "The store is full.") })
	require.ErrorContains(t, second(s.put("owner", s.data, "a/file", "second", true)), "Nothing was replaced")
	s.hosts.BeforeSafety(nil)
	broken := io.MultiReader(strings.NewReader("sec"), iotest.ErrReader(errors.New("reset")))
	in := client.VolumeUploadInput{Path: "a/file", Replace: true}
	require.ErrorContains(t, second(s.Upload(t.Context(), s.as("owner"), s.data, in, broken)), "interrupted")
	s.requireFile("a/file", "", "first")

	written, err := s.put("owner", s.data, "/a//file", "second", true)
	require.NoError(t, err)
	s.requireFile("a/file", "", "second")
	s.requireFile("a/file", written.SafetySnapshot, "first")
	require.Zero(t, s.hosts.StagedDirs())
}

// readerFunc runs a function when an upload is read to its end.
type readerFunc func()

func (f readerFunc) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

func TestUpload_RespectsWhatHappensMeanwhile(t *testing.T) {
	s := newSite(t)
	upload := func(path string, meanwhile func()) error {
		in := client.VolumeUploadInput{Path: path, Replace: true}
		return second(s.Upload(t.Context(), s.as("owner"), s.data, in, readerFunc(sync.OnceFunc(meanwhile))))
	}
	require.ErrorIs(t, upload("saved", func() {
		_ = os.WriteFile(filepath.Join(s.hosts.Dir(s.data), "saved"), []byte("by the app"), 0o644)
	}), volumes.ErrFileExists, "no safety snapshot has the file")
	s.requireFile("saved", "", "by the app")

	move := func() { _, _ = s.Move(t.Context(), s.as("root"), s.data, s.otherHost) }
	require.ErrorContains(t, upload("late", move), "in progress")
	s.CompleteTransfer(s.data, s.otherHost)
	third := s.AddHost("docker-3")
	require.ErrorContains(t, upload("late", func() {
		_, _ = s.Move(t.Context(), s.as("root"), s.data, third)
		s.CompleteTransfer(s.data, third)
	}), "was moved")
	require.NoFileExists(t, filepath.Join(s.hosts.Dir(s.data), "late"))
}

func TestUpload_MarksAnIdleVolumeAsChanged(t *testing.T) {
	s := newSite(t)
	s.snapshot("owner", s.data)
	changed := func() (r state.SnapshotRepository) {
		s.View(func(tx *state.Tx) (err error) {
			r, err = tx.CurrentRepository(s.data)
			return err
		})
		return r
	}
	require.False(t, changed().Changed)
	require.NoError(t, second(s.put("owner", s.data, "empty", "", false)))
	require.True(t, changed().Changed)
	s.requireFile("empty", "", "")
}

func TestFiles_RejectInvalidPaths(t *testing.T) {
	s := newSite(t)
	for _, path := range []string{"", "/", "../x", `a/\x2e\x2e/x`, `a\x00`, strings.Repeat("n", 256),
		transfer.WorkFolder + "/new"} {
		refused(t, fault.Invalid, second(s.put("owner", s.data, path, "", true)))
	}
}

func TestRestorePath_BesideKeepsTheExtension(t *testing.T) {
	s := newSite(t)
	names := map[string]string{"a/plot.pdf": "a/plot.%.pdf", ".bashrc": ".bashrc.%",
		strings.Repeat("ä", 127): strings.Repeat("ä", 118) + ".%"}
	for name := range names {
		require.NoError(t, second(s.put("owner", s.data, name, "saved", false)))
	}
	id := s.snapshot("owner", s.data)
	for name, want := range names {
		in := client.RestorePathInput{Path: name, Beside: true}
		written, err := s.RestorePath(t.Context(), s.as("owner"), s.data, in)
		require.NoError(t, err)
		require.Equal(t, client.VolumeWrite{Path: strings.Replace(want, "%", "restored-"+id[:8], 1), Snapshot: id},
			written)
		s.requireFile(written.Path, "", "saved")
	}
}

// scriptedAgent runs only the jobs that a test registers.
type scriptedAgent transfer.Handlers

func (a scriptedAgent) Run(ctx context.Context, _ string, call transfer.Call) error {
	manager, agent := net.Pipe()
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { _ = transfer.Handlers(a).Serve(context.WithoutCancel(ctx), agent) }) // Run gets the error
	return call.Run(ctx, manager, nil)
}

func TestFiles_DistrustTheAgent(t *testing.T) {
	t.Parallel()
	jobs := make(transfer.Handlers)
	s := &site{Site: managertest.New(t, service.Config{Transfers: scriptedAgent(jobs)})}
	s.Service = s.Site.Service.Volumes
	s.Fill()
	s.SetHealth(managertest.Host, state.Ready)
	s.data = s.Volume("data")
	list := func(a auth.Actor) error {
		return second(s.Files(t.Context(), a, s.data, client.VolumeFilesInput{Limit: 1}))
	}
	require.ErrorContains(t, list(s.as("owner")), "too old")
	require.ErrorContains(t, second(s.put("owner", s.data, "file", "", false)), "too old")

	respond := func(r transfer.FileResponse, content string) {
		transfer.Handle(jobs, func(ctx context.Context, t *transfer.Task, _ transfer.ReadFiles) (int, error) {
			stream, err := t.Open(ctx)
			if err == nil {
				err = errors.Join(r.Send(stream), second(io.WriteString(stream, content)))
			}
			return 0, err
		})
	}
	file := transfer.FileInfo{Name: []byte("a"), Type: transfer.FileRegular, Size: 3}
	for _, entries := range [][]transfer.FileInfo{{file, file}, {{Name: []byte("../a"), Type: file.Type}}} {
		folder := transfer.FileInfo{Type: transfer.FileFolder}
		respond(transfer.FileResponse{File: folder, Entries: entries, Total: 2}, "")
		require.ErrorContains(t, list(s.as("owner")), "not valid")
	}
	for _, content := range []string{"ab", "abcd"} {
		respond(transfer.FileResponse{File: file}, content)
		require.ErrorContains(t, second(s.get("owner", s.data, "a", "")), "not valid")
	}
}
