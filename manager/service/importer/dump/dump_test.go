package dump_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/service/importer/dump"
)

// sample is an export of deploy/import/testdata, as the end-to-end test finds it.
func sample(t testing.TB) string {
	t.Helper()
	raw, err := os.ReadFile("testdata/export.json")
	require.NoError(t, err)
	return string(raw)
}

// all reads an export to its end, and returns the things and the files' contents by name.
func all(text string) (things []any, contents map[string]string, err error) {
	contents = make(map[string]string)
	r, err := dump.NewReader(strings.NewReader(text))
	if err != nil {
		return nil, nil, err
	}
	for {
		thing, err := r.Next()
		if errors.Is(err, io.EOF) {
			return things, contents, nil
		}
		if err != nil {
			return things, contents, err
		}
		if f, ok := thing.(*dump.File); ok {
			content, err := io.ReadAll(f.Content)
			contents[f.Name] = fmt.Sprint(string(content), err)
		}
		things = append(things, thing)
	}
}

func TestReader(t *testing.T) {
	things, contents, err := all(sample(t))
	require.NoError(t, err)
	count := make(map[string]int)
	for _, thing := range things {
		count[fmt.Sprintf("%T", thing)]++
	}
	require.Equal(t, map[string]int{"*dump.User": 8, "*dump.Project": 10, "*dump.Role": 6,
		"*dump.Site":   3,
		"*dump.Invite": 2, "*dump.Setting": 1, "*dump.Template": 4, "*dump.Container": 12,
		"*dump.Folder": 3, "*dump.File": 7, "*dump.Hyperlink": 1, "*dump.LogLine": 5,
		"*dump.Event": 4,
		"*dump.Token": 3}, count)
	require.Equal(t, strings.Repeat("gene,count\n", 20)+"<nil>", contents["genes.csv"])
	require.Equal(t, "<nil>", contents["empty.txt"])
	require.Equal(t, dump.ErrContent.Error(), contents["broken.bin"])
	mona := things[1].(*dump.User)
	require.Equal(t, dump.ID("00000000-0000-4000-8000-000000000002"), mona.UUID)
	require.Equal(t, []string{"mona@home.example"}, mona.Emails)
}

func TestReader_Refuses(t *testing.T) {
	header, rest, _ := strings.Cut(sample(t), "\n")
	for text, want := range map[string]string{
		"": "is empty",
		"Password for user kiosc:\r\nSET\n" + header:               "other text before its header in line 3",
		strings.Replace(header, `"format": 1`, `"format": "1"`, 1): "header in line 1 is corrupt: kiosc.format",
		"psql: error":  "not an export",
		`{"user": {}}`: "not an export",
		strings.Replace(header, `"format": 1`, `"format": 2`, 1): "newer Kiosc",
		strings.Replace(header, `"0013_`, `"0012_`, 1):           "Upgrade it to 0.5.2",
		strings.Replace(header, `"0039_`, `"0038_`, 1):           "Upgrade it to 0.5.2",
		header + "\n" + rest[:strings.LastIndex(rest, `{"end"`)]: "is truncated",
	} {
		_, _, err := all(text)
		require.ErrorContains(t, err, want, "%.60s", text)
	}
}

func TestReader_PassesOverWhatItCantRead(t *testing.T) {
	header, _, _ := strings.Cut(sample(t), "\n")
	lines := []string{
		`{"user": {"uuid": "no uuid"}}`, `{"user": {"created": "yesterday"}}`, `{"user": {"active": "yes"}}`,
		`{"user": `,
		`{"ghost": {}}`, `[]`, `{"piece": "QUJD"}`, `{"log": {"text": "` + strings.Repeat("x", 9<<20) + `"}}`,
		`{"file": {"name": "short", "pieces": 2}}`, `{"piece": "QUJDR"}`, // and then no other
		`{"user": {"name": "mona"}}`, `{"end": {"user": 1}}`,
	}
	things, contents, err := all(header + "\n" + strings.Join(lines, "\n"))
	require.NoError(t, err)
	require.Len(t, things, 10)
	for i, kind := range []string{"user", "user", "user", "user", "ghost", "", "piece", "log"} {
		require.Equal(t, kind, things[i].(*dump.Unreadable).Kind)
		require.Equal(t, i+2, things[i].(*dump.Unreadable).Line)
	}
	require.Equal(t, "ABC"+dump.ErrContent.Error(), contents["short"])
	require.Equal(t, "mona", things[9].(*dump.User).Name)

	broken := errors.New("unplugged")
	r, err := dump.NewReader(io.MultiReader(strings.NewReader(header+"\n"), errorReader{broken}))
	require.NoError(t, err)
	_, err = r.Next()
	require.ErrorIs(t, err, broken)
}

type errorReader struct{ error }

func (r errorReader) Read([]byte) (int, error) { return 0, r.error }

func FuzzReader(f *testing.F) {
	text := sample(f)
	f.Add([]byte(text))
	header, rest, _ := strings.Cut(text, "\n")
	for line := range strings.Lines(rest) {
		f.Add([]byte(header + "\n" + line))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		r, err := dump.NewReader(bytes.NewReader(text))
		if err != nil {
			return
		}
		for range len(text) + 1 {
			thing, err := r.Next()
			if err != nil {
				return
			}
			if file, ok := thing.(*dump.File); ok && len(file.Name)%2 == 0 {
				if n, _ := io.Copy(io.Discard, file.Content); n > int64(len(text)) {
					t.Fatal("more content than text")
				}
			}
		}
		t.Fatal("more things than bytes")
	})
}
