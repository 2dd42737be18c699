package webui_test

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/managertest"
)

func TestALogHasItsColours(t *testing.T) {
	s := newSite(t)
	c := s.Running("App")
	s.print(c, 0,
		"\x1b[31mred <b>\x1b[0m plain \x1b[1;92mbold green\x1b[22;39m plain",
		"\x1b[38;2;250;200;10mgold\x1b[38;5;21mblue\x1b[48;5;1m!\x1b[mplain\x1b[2K\x07",
		"\x1b]8;;javascript:alert(1)\x07link\x1b]8;;\x07 \x1b[31\"onclick=\"x\"m")
	page := "/containers/logs/" + c
	body := s.get("contributor", page).body
	for _, part := range []string{
		`</span><span class="log-colour-1">red &lt;b&gt;</span> plain <span class="log-colour-2 fw-bold">bold green` +
			`</span> plain`,
		`<span class="log-colour-3">gold</span><span class="log-colour-4">blue</span><span class="log-colour-4">!` +
			`</span>plain`,
		"</span>link nclick=&#34;x&#34;m",
	} {
		require.Contains(t, body, part)
	}
	require.NotContains(t, body, "\x1b")
	found := s.get("contributor", page+"?text=BOLD+G").body
	require.Contains(t, found, "plain <mark>bold g</mark>reen plain")
	require.NotContains(t, s.get("contributor", "/containers/api/logs/"+c+"/download").body, "\x1b")
}

// TestALineOfALogHasALink goes from a line that was found to those around it.
func TestALineOfALogHasALink(t *testing.T) {
	s := newSite(t)
	c := s.Running("App")
	begin := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
	var entries []state.LogEntry
	for i := range 3000 {
		entries = append(entries, state.LogEntry{Time: begin.Add(time.Duration(i) * time.Second),
			Process: state.ProcessDocker, Text: fmt.Sprintf("line %d.", i)})
	}
	chunk, err := state.PackLog(entries)
	require.NoError(t, err)
	end := state.Cursor{Stdout: state.LogPosition{Time: 1}}
	s.Do(&state.LogAppended{Container: c, Node: managertest.Host, DockerID: managertest.DockerID, To: end,
		Last: begin, Chunk: chunk})
	page := "/containers/logs/" + c
	found := s.get("contributor", page+"?log_lines=100&text=line+700.").body
	link := regexp.MustCompile(`href="(\?at=\d+)#line">2026-03-04 05:17:47</a>`).FindStringSubmatch(found)
	require.NotNil(t, link, found)
	for _, at := range []string{link[1], "?at=" + url.QueryEscape("2026-03-04T05:17:47"),
		"?zone=Asia/Kolkata&at=2026-03-04T10:47:47", "?zone=Nowhere&at=2026-03-04T05:17:47"} {
		require.Equal(t, page+at, s.get("contributor", "/containers/detail/"+c+at).header.Get("Location"))
		around := s.get("contributor", page+at+"&log_lines=100").body
		require.Contains(t, around, "line 650.\n")
		require.NotContains(t, around, "line 649.\n")
		require.Contains(t, around, "line 749.\n")
		require.NotContains(t, around, "line 750.\n")
		require.Regexp(t, `<span id="line"><span class="log-about">[^\n]*line 700\.`, around)
		require.Equal(t, 1, strings.Count(around, `id="line"`))
		require.Contains(t, around, `value="2026-03-04T05:17:47" data-instant="2026-03-04T05:17:47Z"`)
	}
	require.Contains(t, s.get("contributor", page+"?log_lines=100&at=2020-01-01T00:00").body, "line 0.\n")
	require.Contains(t, s.get("contributor", page+"?log_lines=100&at=nonsense").body, "line 2999.\n")
}
