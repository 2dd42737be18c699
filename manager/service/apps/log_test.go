package apps_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
)

// logSite has a container of which guest and contributor have an own instance.
type logSite struct {
	*managertest.Site
	container, guest, contributor string
	reader                        auth.Actor
	written                       map[string]int64
}

func newLogSite(t *testing.T) *logSite {
	t.Parallel()
	s := &logSite{Site: managertest.New(t, service.Config{}), written: make(map[string]int64)}
	s.Fill()
	s.container = s.Container("Notebook")
	s.guest, s.contributor = s.OwnInstance(s.container, "guest"), s.OwnInstance(s.container, "contributor")
	var err error
	s.reader, err = s.Service.People.BySession(s.Sessions["owner"])
	require.NoError(t, err)
	return s
}

// prints has an instance write a batch of lines, the first so long after logStart, the others with a pause before each.
func (s *logSite) prints(instance string, first, pause time.Duration, texts ...string) {
	s.T.Helper()
	lines := make([]state.LogEntry, len(texts))
	for i, text := range texts {
		at := logStart.Add(first + time.Duration(i)*pause)
		lines[i] = state.LogEntry{Time: at, Process: state.ProcessDocker, Text: text}
	}
	chunk, err := state.PackLog(lines)
	require.NoError(s.T, err)
	at := func(n int64) state.Cursor { return state.Cursor{Stdout: state.LogPosition{Time: n}} }
	from := s.written[instance]
	s.written[instance]++
	require.True(s.T, s.Do(&state.LogAppended{Container: instance, Node: managertest.Host, DockerID: managertest.DockerID,
		From: at(from), To: at(from + 1), Last: lines[len(lines)-1].Time, Chunk: chunk}).(state.LogOutcome).Stored)
}

var logStart = time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)

// docker chooses what apps wrote.
var docker = apps.LogFilter{Sources: []state.Process{state.ProcessDocker}}

// last returns the last lines of a log that a filter chooses, as people see them.
func (s *logSite) last(id string, f apps.LogFilter, n int) (lines []string) {
	s.T.Helper()
	entries, _, err := s.Service.Apps.Logs(s.reader, id, f, n)
	require.NoError(s.T, err)
	for i := range entries {
		lines = append(lines, entries[i].Message())
	}
	return lines
}

func TestLogs_HaveTheLinesOfAllInstances(t *testing.T) {
	s := newLogSite(t)
	s.prints(s.guest, 0, 2*time.Second, "zero", "two")
	s.prints(s.contributor, time.Second, 2*time.Second, "one", "three")
	all := []string{"of guest | zero", "of contributor | one", "of guest | two", "of contributor | three"}
	require.Equal(t, all, s.last(s.container, docker, 10))
	require.Equal(t, all[3:], s.last(s.container, docker, 1))
	require.Equal(t, []string{all[0], all[2]}, s.last(s.container, apps.LogFilter{Text: "OF GUEST |",
		Sources: docker.Sources}, 10), "what people see is what they search for")
	require.Contains(t, s.last(s.container, apps.LogFilter{}, 100), "Created", "of the container itself")
	require.Equal(t, []string{"zero", "two"}, s.last(s.guest, docker, 10), "one instance has its own lines alone")

	view, err := s.Service.Apps.Container(s.reader, s.container)
	require.NoError(t, err)
	require.Equal(t, logStart.Add(3*time.Second), view.LastDockerLog)

	own, _ := s.Read(s.guest)
	s.Do(&state.ActionRequested{Container: own.ID, Action: state.Delete, User: "owner", Time: time.Now().UTC()})
	s.Report(own.ID, state.Deleted)
	_, there := s.Read(own.ID)
	require.False(t, there)
	require.Equal(t, all, s.last(s.container, docker, 10), "what an instance wrote before it ended")
}

// TestLogsSince_GoesOnWithNewInstances follows a log from a place before an instance is there.
func TestLogsSince_GoesOnWithNewInstances(t *testing.T) {
	s := newLogSite(t)
	_, place, err := s.Service.Apps.Logs(s.reader, s.container, apps.LogFilter{}, 0)
	require.NoError(t, err)
	watch := func(log bool) <-chan struct{} {
		w := s.Service.Apps.WatchPage(apps.Subject{Container: s.container, Log: log})
		t.Cleanup(w.Stop)
		require.NoError(t, w.Follow(s.reader))
		return w.Changed()
	}
	changed, waiting := watch(true), watch(false)
	s.prints(s.guest, 0, 0, "hello")
	select {
	case <-changed:
	case <-time.After(managertest.Patience):
		require.Fail(t, "nobody is told of the line")
	}
	require.Empty(t, waiting, "a line is no change of the container")

	later := s.OwnInstance(s.container, "root")
	s.prints(later, 0, 0, "me, too")
	lines, next, more, err := s.Service.Apps.LogsSince(s.reader, s.container, docker, place)
	require.NoError(t, err)
	require.False(t, more)
	require.Len(t, lines, 2)
	require.Equal(t, [2]string{s.guest, later}, [2]string{lines[0].Instance, lines[1].Instance})
	lines, _, _, err = s.Service.Apps.LogsSince(s.reader, s.container, docker, next)
	require.NoError(t, err)
	require.Empty(t, lines)
}

// TestWholeLog_OfBusyInstances has full batches of several instances, which cover the same time.
func TestWholeLog_OfBusyInstances(t *testing.T) {
	s := newLogSite(t)
	const instances, lines = 5, 1000
	ids := []string{s.guest, s.contributor, s.OwnInstance(s.container, "owner"), s.OwnInstance(s.container, "root"),
		s.OwnInstance(s.container, "outsider")}
	texts := make([]string, lines)
	for i, id := range ids {
		for j := range texts {
			texts[j] = fmt.Sprint(j*instances + i)
		}
		s.prints(id, time.Duration(i)*time.Millisecond, instances*time.Millisecond, texts...)
	}
	n := 0
	require.NoError(t, s.Service.Apps.WholeLog(s.reader, s.container, docker, func(e state.LogEntry) error {
		require.Equal(t, fmt.Sprint(n), e.Text)
		require.Equal(t, ids[n%instances], e.Instance)
		n++
		return nil
	}))
	require.Equal(t, instances*lines, n)
}
