package disk

import (
	"log/slog"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

const gib = 1 << 30

func TestMark_Next(t *testing.T) {
	for _, c := range []struct {
		free, total uint64
		want        Level
	}{
		{gib, 4000 * gib, Enough}, // a tenth of a large disk is more than anybody needs
		{gib - 1, 4000 * gib, Low},
		{gib/10 - 1, 4000 * gib, Full},
		{gib / 2, 5 * gib, Enough},
		{gib/2 - 1, 5 * gib, Low},
		{0, 5 * gib, Full},
		{0, 0, Enough}, // a file system that doesn't tell
	} {
		require.Equal(t, c.want, DefaultMark.Judge(Enough, c.free, c.total).Level, "%d of %d", c.free, c.total)
	}
}

// TestMark_Next_IsCalm has room come and go around the mark.
func TestMark_Next_IsCalm(t *testing.T) {
	m := Threshold{Bytes: 1000}
	require.Equal(t, Low, m.Judge(Low, 1050, 1e6).Level)
	require.Equal(t, Enough, m.Judge(Low, 1100, 1e6).Level)
	require.Equal(t, Enough, m.Judge(Enough, 1050, 1e6).Level)
	require.Equal(t, Full, m.Judge(Full, 105, 1e6).Level)
	require.Equal(t, Low, m.Judge(Full, 110, 1e6).Level)
	require.Equal(t, Low, m.Judge(Low, 105, 1e6).Level)
}

func TestParseMark(t *testing.T) {
	for text, want := range map[string]Threshold{
		"10%,1GiB": DefaultMark,
		"2.5%":     {Percent: 2.5},
		"500MiB":   {Bytes: 500 << 20},
		"1 g, 5 %": {Percent: 5, Bytes: gib},
	} {
		m, err := ParseMark(text)
		require.NoError(t, err, text)
		require.Equal(t, want, m, text)
		again, err := ParseMark(m.String())
		require.NoError(t, err, text)
		require.Equal(t, want, again, text)
	}
	for _, text := range []string{"", "0", "0%", "51%", "-1GiB", "ten", "10%,20%", "1GiB,2GiB", "1GiB,", "nan%"} {
		_, err := ParseMark(text)
		require.Error(t, err, text)
	}
}

func TestWatch_OfAMissingDirectory(t *testing.T) {
	var log strings.Builder
	w := New(t.TempDir()+"/none", DefaultMark, func() (int64, error) { return 0, nil },
		slog.New(slog.NewTextHandler(&log, nil)))
	require.Contains(t, log.String(), "cannot measure the free disk space")
	require.Empty(t, w.Warnings())
}

func TestWatch_WithoutRoomForASnapshot(t *testing.T) {
	w := New(t.TempDir(), DefaultMark, func() (int64, error) { return 1 << 60, nil }, slog.New(slog.DiscardHandler))
	require.Equal(t, Low, w.Space().Level)
	require.NoError(t, w.Check(0))
	require.ErrorIs(t, w.Check(1<<60), syscall.ENOSPC)
}
