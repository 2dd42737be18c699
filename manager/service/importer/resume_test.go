package importer_test

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service/importer"
	"kiosc/manager/service/importer/dump"
)

func TestImport_TruncatedExportChangesNothing(t *testing.T) {
	s, export := newSite(t), sample(t)
	before := s.Store().AppliedIndex()
	for at := len(export) - 3; at > 500; at -= 701 {
		for cause, want := range map[error]error{io.EOF: dump.ErrCutOff, io.ErrClosedPipe: io.ErrClosedPipe} {
			_, err := s.Service.Importer.Import(t.Context(), auth.Operator(),
				io.MultiReader(strings.NewReader(export[:at]), iotest.ErrReader(cause)), importer.Options{})
			require.ErrorIs(t, err, want)
		}
	}
	require.Equal(t, before, s.Store().AppliedIndex())
}

func TestImport_ResumedRunReportsEverything(t *testing.T) {
	s, export := newSite(t), sample(t)
	want := run(t, s, export, importer.Options{DryRun: true})
	lines := strings.SplitAfter(export, "\n")
	for at := 1; at < len(lines)-1; at += 7 { // each leaves the state of a run that was interrupted there
		run(t, s, strings.Join(lines[:at], "")+`{"end": {}}`, importer.Options{})
	}
	got := run(t, s, export, importer.Options{})
	require.Equal(t, about(want), about(got))
	got.Checked.Events = want.Checked.Events // each run records its own
	require.Equal(t, want.Checked, got.Checked)
	for i, c := range got.Counts {
		require.Equal(t, want.Counts[i].LeftOut, c.LeftOut, c.Kind)
		require.Equal(t, want.Counts[i].New, c.New+c.Here, c.Kind)
	}
	checkState(t, s)
}

func TestImport_ReportsDifferencesFromEarlierRun(t *testing.T) {
	s, export := newSite(t), sample(t)
	run(t, s, export, importer.Options{})
	s.Do(&state.TemplateDeleted{ID: uuid("402")})
	notes := about(run(t, s, strings.Replace(export, `run \"unclosed`, "run", 1), importer.Options{}))
	require.Equal(t, []string{"It was imported earlier and is kept, but differs from this export: Command."},
		notes[uuid("510")])
	require.Equal(t, []string{"It was deleted after an earlier import, and is not imported again."}, notes[uuid("402")])
}

func TestImport_RepeatedRunStartsOnlyWhatIsLeft(t *testing.T) {
	s, export := newSite(t), sample(t)
	toStart := func(export string) (ids []string) {
		for _, c := range run(t, s, export, importer.Options{}).Containers {
			if c.Start {
				ids = append(ids, c.UUID)
			}
		}
		return ids
	}
	require.Equal(t, []string{uuid("501"), uuid("505")}, toStart(export))
	s.Do(&state.NodeRegistered{Node: state.Node{ID: managertest.Host, Name: "docker-1", Role: state.AgentNode}})
	s.Do(&state.ActionRequested{Container: uuid("501"), Action: state.Start})
	s.ReportImage(uuid("501"), managertest.OldDigest)
	fixed := strings.NewReplacer(`run \"unclosed`, "run", "start?tab=1#top", "start").Replace(export)
	require.Equal(t, []string{uuid("505")}, toStart(fixed), "one runs, and the fixed ones still lack their fields here")
}
