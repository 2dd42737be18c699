package membership

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestDifferentSettingsAreLoggedCalmly has a change that takes too long.
func TestDifferentSettingsAreLoggedCalmly(t *testing.T) {
	var out strings.Builder
	logger := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		},
	}))
	var l settingsLog
	start := time.Now()
	grace := []difference{{setting: "KIOSC_NODE_GRACE", others: []string{"m1", "m3"}}}
	for _, step := range []struct {
		after time.Duration
		list  []difference
		want  string
	}{
		{0, nil, ""},
		{time.Second, grace, "level=INFO msg=\"some settings differ from those of other managers\" " +
			"settings=\"KIOSC_NODE_GRACE (m1, m3)\"\n"},
		{2 * time.Second, grace, ""},
		{settingsPatience, grace, ""},
		{settingsPatience + time.Second, grace, "level=WARN msg=\"some settings still differ from those of other " +
			"managers\" settings=\"KIOSC_NODE_GRACE (m1, m3)\"\n"},
		{settingsPatience + 2*time.Second, grace, ""},
		{settingsPatience + 3*time.Second, nil, "level=INFO msg=\"all managers have the same settings again\"\n"},
		{settingsPatience + 4*time.Second, nil, ""},
	} {
		out.Reset()
		l.note(logger, step.list, start.Add(step.after))
		require.Equal(t, step.want, out.String(), step.after)
	}
}
