package agents_test

import (
	"context"
	"crypto/sha256"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/agents"
	"kiosc/manager/managertest/memory"
)

// lines are those that a container has written.
func (f *fixture) lines(id string) (lines []string) {
	f.Helper()
	f.View(func(tx *state.Tx) error {
		entries, _, err := tx.LogTail(id, 1000)
		for _, e := range entries {
			if e.Process == state.ProcessDocker {
				lines = append(lines, e.Text)
			}
		}
		return err
	})
	return lines
}

// TestLogs_AreHandedOver between streams, managers and hosts, without a line that is missing or comes twice.
func TestLogs_AreHandedOver(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		m2 := f.Manager("m2", nil)
		d1, d2 := f.Host("d1"), f.Host("d2")
		d1.Connect(f.m1)
		d1.Connect(m2)
		d2.Connect(f.m1)
		f.runs("c1", d1)
		log, err := d1.OpenLog(t.Context(), "m1", "c1")
		require.NoError(t, err)
		require.NoError(t, log.Write("one", "two"))

		again, err := d1.OpenLog(t.Context(), "m2", "c1")
		require.NoError(t, err)
		require.NoError(t, again.Write("three"))
		require.ErrorContains(t, log.Write("three"), "the stored log ends at", "the other stream has brought it")
		require.Equal(t, []string{"one", "two", "three"}, f.lines("c1"))

		f.Do(&state.ActionRequested{Container: "c1", Action: state.Restart, User: "ana", Time: time.Now().UTC()})
		f.moved("c1", d2)
		memory.Pass(time.Second)
		require.Error(t, again.Write("too late"), "it is another host's")
		answer, err := d1.Log(t.Context(), "m1", wire.LogsHeader{Container: "c1", DockerID: "c1 on d1"})
		require.NoError(t, err)
		require.Equal(t, &wire.Refusal{Reason: "The container is no longer on this Docker host.", Final: true},
			answer)
		there, err := d2.OpenLog(t.Context(), "m1", "c1")
		require.NoError(t, err)
		require.NoError(t, there.Write("four"))
		require.Equal(t, []string{"one", "two", "three", "four"}, f.lines("c1"))
	})
}

func TestLogs_WithoutRoom(t *testing.T) {
	var scarce atomic.Bool
	run(t, func(cfg *agents.Config) { cfg.Scarce = scarce.Load }, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		d1.Connect(f.m1)
		f.runs("c1", d1)
		log, err := d1.OpenLog(t.Context(), "m1", "c1")
		require.NoError(t, err)
		require.NoError(t, log.Write("one"))
		scarce.Store(true)
		require.NoError(t, log.Write("lost", "lost"))
		require.NoError(t, log.Write("lost"))
		require.Equal(t, []string{"one"}, f.lines("c1"))
		scarce.Store(false)
		require.NoError(t, log.Write("two"))
		require.Equal(t, []string{"one", "3 lines were dropped here because the managers were low on disk " +
			"space.", "two"}, f.lines("c1"))

		scarce.Store(true)
		require.NoError(t, log.Write("lost"))
		memory.Pass(11 * time.Minute)
		require.NoError(t, log.Write("lost"))
		require.Contains(t, f.lines("c1")[3], "2 lines were dropped")
		require.NoError(t, log.Write("lost"))
		log.Close()
		memory.Pass(time.Second)
		require.Contains(t, f.lines("c1")[4], "1 line was dropped")
	})
}

// TestLogs_ThatAManagerCanNotStore have their stream end, so that the agent begins again where the stored log ends.
func TestLogs_ThatAManagerCanNotStore(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		d1.Connect(f.m1)
		f.runs("c1", d1)
		log, err := d1.OpenLog(t.Context(), "m1", "c1")
		require.NoError(t, err)
		f.Refuse(func(state.Command) error { return fault.New(fault.Unavailable, "No leader.") })
		require.Error(t, log.Write("one"))
		f.Refuse(nil)
		log, err = d1.OpenLog(t.Context(), "m1", "c1")
		require.NoError(t, err)
		require.Error(t, log.Write(), "a batch has lines")
		log, err = d1.OpenLog(t.Context(), "m1", "c1")
		require.NoError(t, err)
		require.NoError(t, log.Write("one"))
		require.Equal(t, []string{"one"}, f.lines("c1"))
	})
}

// file adds a small file to a project.
func (f *fixture) file(id, project, content string) {
	f.Helper()
	now := time.Now().UTC()
	hash := sha256.Sum256([]byte(content))
	limits := state.FileLimits{File: 1 << 20, Site: 1 << 20}
	f.Do(&state.ChunkUploaded{
		Upload:  "upload " + id,
		Project: project,
		User:    "u1",
		Data:    []byte(content),
		At:      now,
		Limits:  limits,
	})
	f.Do(&state.FileAdded{
		File: state.File{
			ID:          id,
			Project:     project,
			Name:        id,
			Owner:       "u1",
			CreatedAt:   now,
			ModifiedAt:  now,
			ContentType: "text/plain",
		},
		Content: state.UploadedContent{Upload: "upload " + id, Size: int64(len(content)), Hash: hash[:], Chunks: 1},
	})
}

func TestFiles_AreForContainersOfTheirProject(t *testing.T) {
	run(t, func(cfg *agents.Config) { cfg.FileHost = "files" }, func(t *testing.T, f *fixture) {
		m2 := f.Manager("m2", func(cfg *agents.Config) { cfg.FileHost = "files" })
		off := f.Manager("off", nil)
		d1, d2 := f.Host("d1"), f.Host("d2")
		for _, m := range []*memory.Manager{f.m1, m2, off} {
			d1.Connect(m)
			d2.Connect(m)
		}
		f.runs("c1", d1)
		f.file("mice", "p1", strings.Repeat("mouse ", 1000))
		f.file("rats", "p2", "rat")
		for _, m := range []string{"m1", "m2"} {
			answer, content, err := d1.File(t.Context(), m, wire.FileHeader{File: "mice", Container: "c1"})
			require.NoError(t, err)
			require.Equal(t, strings.Repeat("mouse ", 1000), string(content))
			require.Equal(t, "text/plain", answer.ContentType)
		}
		refused := func(h *memory.Host, manager string, head wire.FileHeader) {
			t.Helper()
			answer, content, err := h.File(t.Context(), manager, head)
			require.NoError(t, err)
			require.True(t, answer.Missing)
			require.Empty(t, content)
		}
		refused(d1, "m1", wire.FileHeader{File: "rats", Container: "c1"})
		refused(d1, "m2", wire.FileHeader{File: "none", Container: "c1"})
		refused(d1, "m1", wire.FileHeader{File: "mice", Container: "none"})
		refused(d2, "m1", wire.FileHeader{File: "mice", Container: "c1"})
		refused(d1, "off", wire.FileHeader{File: "mice", Container: "c1"})

		f.m1.End() // and with it the leader, which knows whether the container has moved
		answer, _, err := d1.File(t.Context(), "m2", wire.FileHeader{File: "none", Container: "c1"})
		require.NoError(t, err)
		require.False(t, answer.Missing, "it may be there")
		require.Contains(t, answer.Error, "catching up with the leader")
	})
}

func TestCall_OfAMethodForTheLeader(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		m2 := f.Manager("m2", nil)
		var index uint64
		require.NoError(t, m2.Call(t.Context(), "m1", "applied", struct{}{}, &index))
		require.Equal(t, f.Commands(), index)
		require.Equal(t, fault.Unavailable, fault.CodeOf(f.m1.Call(t.Context(), "m2", "applied", struct{}{}, &index)))
		require.Equal(t, fault.Invalid, fault.CodeOf(m2.Call(t.Context(), "m1", "claim", 7, &index)))
		require.Equal(t, fault.NotFound, fault.CodeOf(m2.Call(context.Background(), "m1", "claim", "d1", &index)))
	})
}
