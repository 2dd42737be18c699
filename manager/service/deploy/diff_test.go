package deploy_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/deploy"
)

// revise deploys a static site with further files.
func (s site) revise(files ...string) state.Container {
	_, c := s.deploy(s.input("", append(files, "index.html", "hello")...))
	return c
}

func (s site) diff(id string, from, to uint64, path string) (deploy.Changes, error) {
	return s.Service.Deploy.Diff(s.T.Context(), auth.Operator(), id, from, to, path)
}

func TestMessage_IsStoredOrRefused(t *testing.T) {
	s := newSite(t)
	in := s.input("", "index.html", "one")
	for text, problem := range map[string]string{"a\x1b[2J": "control", "a\u202eb": "control", "\xff": "UTF-8",
		strings.Repeat("ä", 201): "up to 200"} {
		in.Message = text
		require.Contains(t, s.refused(in), problem)
	}
	in.Message = " First\r\n\r\ndraft "
	s.deploy(in)
	in.Message = "Unchanged"
	r, c := s.deploy(in)
	require.Contains(t, joined(r.Warnings), "message was not saved")
	in = s.input("", "index.html", "two")
	in.Message = strings.Repeat("ä", 200)
	s.deploy(in)
	s.revise()
	h, err := s.Service.Apps.History(auth.Operator(), c.ID)
	require.NoError(t, err)
	require.Equal(t, []string{"", in.Message, "First draft"}, []string{h[0].Message, h[1].Message, h[2].Message})
}

func TestMessage_BelowLevel7(t *testing.T) {
	t.Parallel()
	s := site{managertest.New(t, service.Config{})}
	s.Level = state.ReleaseA3110a68
	s.Fill()
	in := s.input("", "index.html", "one")
	in.Message = "First"
	require.Contains(t, s.refused(in), "Remove the message")
	changes, err := s.diff(s.revise().ID, 0, 0, "")
	require.NoError(t, err)
	require.Contains(t, changes.Files[0].Diff, "+hello")
}

func TestDiff_HandlesEveryKindOfFile(t *testing.T) {
	s := newSite(t)
	cases := map[string]struct{ before, after, diff, note string }{
		"text":     {"a\nb\n", "a\nc\n", "@@ -1,2 +1,2 @@\n a\n-b\n+c\n", ""},
		"windows":  {"a\nb\n", "\xff\xfea\x00\r\x00\n\x00c\x00\r\x00\n\x00", " a\n-b\n+c\n", ""},
		"endings":  {"a\nb\n", "a\r\nb\r\n", "", "line endings"},
		"latin1":   {"\xe4\n", "\xfc\n", "-\\xe4\n+\\xfc\n", ""},
		"controls": {"a\n", "\x1b[2J\u202e\n", "+\\u001b[2J\\u202e\n", ""},
		"binary":   {"a\n", "abcd\x00", "", "Binary"},
		"wide":     {"a\n", strings.Repeat("ü", 5000), "ü…\n", "Long lines"},
		"large":    {"a\n", strings.Repeat("a", 1<<20+1), "", "1 MiB"},
		"lines":    {"a\n", strings.Repeat("\n", 50_001), "", "50000 lines"},
		"long":     {"a\n", strings.Repeat("b\n", 2500), "+b\n", "first 2000"},
	}
	var before, after []string
	for name, c := range cases {
		before, after = append(before, name, c.before), append(after, name, c.after)
	}
	s.revise(before...)
	changes, err := s.diff(s.revise(after...).ID, 0, 0, "")
	require.NoError(t, err)
	require.Len(t, changes.Files, len(cases))
	for _, f := range changes.Files {
		want := cases[f.Path]
		require.Contains(t, f.Diff, want.diff, f.Path)
		require.Contains(t, f.Note.String(), want.note, f.Path)
		require.Equal(t, []bool{want.diff == "", want.note == ""}, []bool{f.Diff == "", f.Note == ""}, f.Path)
		require.Less(t, len(f.Diff), 10_000, f.Path)
	}
}

func TestDiff_DefersFilesBeyondTheLimit(t *testing.T) {
	s := newSite(t)
	var files []string
	for i := range 60 {
		files = append(files, fmt.Sprintf("%02d.txt", i), "text\n")
	}
	s.revise()
	id := s.revise(files...).ID
	changes, err := s.diff(id, 1, 2, "")
	require.NoError(t, err)
	require.Equal(t, []bool{false, true}, []bool{changes.Files[0].Deferred, changes.Files[59].Deferred})
	changes, err = s.diff(id, 2, 1, "59.txt")
	require.NoError(t, err)
	require.Len(t, changes.Files, 1)
	require.Contains(t, changes.Files[0].Diff, "-text\n")

	summaries, err := s.Service.Deploy.Summaries(t.Context(), auth.Operator(), id)
	require.NoError(t, err)
	require.Equal(t, []int{1, 3, 60}, []int{len(summaries), len(summaries[2].Files), summaries[2].FileCount})
	_, err = s.diff(id, 1, 2, "index.html")
	require.Equal(t, fault.NotFound, fault.CodeOf(err))
	_, err = s.diff(id, 3, 2, "")
	require.ErrorIs(t, err, state.ErrNoRevision)
}

func TestSummaries_SurviveDamagedCode(t *testing.T) {
	s := newSite(t)
	damaged := s.revise("a", "1").Spec.Bundle
	id := s.revise("a", "2").ID
	summarize := func() map[uint64]deploy.Changes {
		summaries, err := s.Service.Deploy.Summaries(t.Context(), auth.Operator(), id)
		require.NoError(t, err)
		return summaries
	}
	summarize()
	require.NoError(t, s.Content.Put(t.Context(), oci.Key(damaged), strings.NewReader("x"), 1))
	s.revise("a", "3")
	summaries := summarize()
	require.Equal(t, []int{1, 1}, []int{summaries[2].FileCount, summaries[3].FileCount}, "a summary is read once")
	changes, err := s.diff(id, 1, 3, "")
	require.NoError(t, err)
	require.Empty(t, changes.Files)
	require.Contains(t, joined(changes.Warnings), "The code of revision 1 cannot be read.")
}

func TestCompare_ListsPackages(t *testing.T) {
	s, _ := newBuildingSite(t)
	var id string
	for i, p := range [][2]string{{"six", "1"}, {"six", "2"}, {"numpy", "3"}} {
		r, err := s.try(s.input("", "app.py", streamlit+fmt.Sprint("#", i)))
		require.NoError(t, err)
		id = r.Container
		s.FinishWithPackages(managertest.PackageList(p[0], p[1]))
	}
	_, err := s.try(s.input("", "app.py", streamlit))
	require.NoError(t, err)
	for to, want := range map[uint64]string{2: "[{conda six 1 2}]", 3: "[{conda six 2 } {conda numpy  3}]", 4: "[]"} {
		changes, err := s.Service.Deploy.Compare(t.Context(), auth.Operator(), id, 0, to)
		require.NoError(t, err)
		require.Equal(t, want, fmt.Sprint(changes.Packages))
		require.Equal(t, to == 4, strings.Contains(joined(changes.Warnings), "no package list"))
	}
}
