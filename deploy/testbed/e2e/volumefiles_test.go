//go:build e2e

package e2e_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// liveVolume is the volume "course" of a running app.
type liveVolume struct {
	*testbed.Kiosc
	app, dir string
}

func startLiveVolume(t testing.TB) liveVolume {
	v := liveVolume{Kiosc: testbed.Start(t)}
	v.app = v.Create("Course", map[string]any{"volumes": map[string]string{"course": "/data"}})
	v.Act("start", v.app)
	v.WaitState(stepTimeout, v.app, "running")
	v.dir = v.Docker("inspect", "--format", `{{range .Mounts}}{{if eq .Destination "/data"}}{{.Source}}{{end}}{{end}}`,
		v.Containers(v.app)[0])[0]
	return v
}

func (v liveVolume) shell(script string) string {
	v.Helper()
	out, err := exec.Command("sh", "-ec", `cd "$0"; `+script, v.dir).CombinedOutput()
	require.NoError(v, err, string(out))
	return string(out)
}

func (v liveVolume) volume(command string, args ...string) string {
	v.Helper()
	return v.CLI(append([]string{"volume", command, "Demo", "course"}, args...)...)
}

func (v liveVolume) snapshot() string {
	var taken client.VolumeSnapshot
	require.NoError(v, json.Unmarshal([]byte(v.volume("snapshot", "--json")), &taken))
	return taken.ID
}

// TestVolumeFiles_WhileTheAppRuns covers what needs restic, helper containers or a browser.
func TestVolumeFiles_WhileTheAppRuns(t *testing.T) {
	t.Parallel()
	v := startLiveVolume(t)
	running := v.Containers(v.app)
	const odd = `home/a*[\xff\x0a`
	const list = `cd home; find . -printf '%p %y %m %U:%G %n %l\n' | sort`
	v.shell(`echo '<script>first</script>' >page.html; odd=$(printf 'home/a*[\377\n.'); mkdir -p "${odd%.}" home/ab
		cd "${odd%.}"; echo one >"$(printf 'b\n\376')"; echo two >c; ln c d; ln -s /etc/passwd link; mkfifo fifo
		chown -hR 1234:4321 ..; chmod 4750 c; chmod 710 ..; tar -cf "$0/a.tar" c`)
	id := v.snapshot()
	v.shell("rmdir home/ab")
	files := v.shell(list)
	v.shell("rm -r home; echo second >page.html")

	var listed client.VolumeFiles
	page := v.volume("files", odd, "--snapshot", id, "--limit", "2", "--json")
	require.NoError(t, json.Unmarshal([]byte(page), &listed))
	require.Equal(t, []any{5, 2, odd + `/b\x0a\xfe`, "c"},
		[]any{listed.Total, *listed.NextOffset, listed.Entries[0].Path, listed.Entries[1].Name})
	require.True(t, v.shell("cat a.tar") == v.volume("get", "a.tar", "-", "--snapshot", id), "an archive is no folder")
	extract := exec.Command("tar", "-xO", "./c")
	extract.Stdin = strings.NewReader(v.volume("get", odd, "-", "--snapshot", id))
	content, err := extract.CombinedOutput()
	require.NoError(t, err, string(content))
	require.Equal(t, "two\n", string(content))
	v.volume("restore", id, "--path", odd)
	require.Equal(t, files, v.shell(list), "only that folder and its parent are back, with their metadata")

	b := open(t, "http://"+v.Addr)
	logIn(b)
	b.visit("/volumes/detail/" + v.Project() + "/course")
	live, saved := b.href(`a[href$="/files/`+v.Project()+`/course"]`), b.href(`a[href$="snapshot=`+id+`"]`)
	b.inspect("volume-snapshot-files", saved)
	require.Equal(t, "<script>first</script>\n", string(b.download(`[formaction*="/download/"][formaction*="page"]`,
		"page.html")))
	b.confirm(`[formaction*="page.html"][formaction*="replace"]`)
	b.shows("The previous version is in the snapshot")
	require.Equal(t, "<script>first</script>\n", v.shell("cat page.html"))
	var volume client.Volume
	v.Get("/volumes/api/detail/"+v.Project()+"/course", &volume)
	require.Equal(t, "safety", volume.Snapshots[0].Reason)
	require.Equal(t, "second\n", v.volume("get", "page.html", "-", "--snapshot", volume.Snapshots[0].ID))

	b.inspect("volume-files", live)
	b.visit(b.href(`td a[href$="path=home"]`))
	upload := filepath.Join(t.TempDir(), "Größe.txt")
	require.NoError(t, os.WriteFile(upload, []byte("uploaded"), 0o600))
	b.do(chromedp.SetUploadFiles("#f-file", []string{upload}), submit("#f-file"))
	b.shows("Uploaded home/Größe.txt.")
	require.Equal(t, "uploaded1234\n", v.shell("cat home/G*; stat -c %u home/G*"))
	require.Equal(t, "uploaded", string(b.download(`[formaction*="/download/"][formaction*=".txt"]`, "Größe.txt")))
	require.Equal(t, running, v.Containers(v.app))
}
