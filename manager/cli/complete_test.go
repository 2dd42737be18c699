package cli_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompletion(t *testing.T) {
	s := newSite(t)
	s.Running("My app")
	s.environment = append(s.environment, "KIOSC_ACTIVE_HELP=0") // as fish does
	for line, want := range map[string]string{
		"container stop |":           "Mice/My app\trunning\n:4\n",
		"container stop Mice/X |":    "Mice/My app\trunning\n:4\n", // takes several
		"project show |":             "Mice\tAbout <i>mice</i>\n:4\n",
		"project show Mice |":        ":4\n",
		"member add Mice |":          "contributor\nguest\nouts",
		"member add Mice outsider |": "owner\ndelegate\n",
		"file put Mice |":            ":0\n", // files of this machine
		"container sto|":             "stop\tStop apps\n",
		"app stop |":                 "Mice/My app\trunning\n:4\n",
		"logs |":                     "Mice/My app\trunning\n:4\n",
		"cont|":                      "container\tManage apps\n:4\n",
		"ap|":                        "app\tManage apps\n:4\n",
	} {
		words := strings.Fields(line)
		words[len(words)-1] = strings.TrimSuffix(words[len(words)-1], "|")
		require.True(t, strings.HasPrefix(s.ok(append([]string{"__complete"}, words...)...), want), line)
	}
	s.environment = append(s.environment, "KIOSC_TOKEN=wrong")
	require.Equal(t, ":4\n", s.ok("__complete", "container", "stop", ""))
	for _, shell := range []string{"bash", "zsh", "fish"} {
		require.Contains(t, s.ok("completion", shell), "kiosc", shell)
	}
}
