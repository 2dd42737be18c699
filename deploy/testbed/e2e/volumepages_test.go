//go:build e2e

package e2e_test

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	chrome "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// tarFile writes an archive with one file, and returns its path.
func tarFile(t testing.TB, name, content string) string {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	require.NoError(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(content))}))
	_, err := io.WriteString(w, content)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	path := filepath.Join(t.TempDir(), "upload.tar")
	require.NoError(t, os.WriteFile(path, out.Bytes(), 0o600))
	return path
}

// shows waits for a text on the page.
func (b *browser) shows(text string) {
	b.Helper()
	b.until("the page shows "+text, `document.body.innerText.includes(`+strconv.Quote(text)+`)`)
}

// press clicks a button of a page that updates itself. chromedp.Click takes several round trips, between which an
// update can move or replace the button, so this finds and clicks it in one.
func (b *browser) press(button string) {
	b.Helper()
	b.until("the page has the button "+button, `(() => {
		const button = document.querySelector(`+strconv.Quote(button)+`);
		if (!button?.checkVisibility() || button.disabled) return false;
		button.click();
		return true;
	})()`)
}

// confirm clicks a button and accepts its question.
func (b *browser) confirm(button string) {
	b.Helper()
	b.press(button)
	b.do(chromedp.Click("dialog.ask .btn-danger"))
}

// download clicks a button, and returns the file that the browser saves.
func (b *browser) download(button, name string) (content []byte) {
	b.Helper()
	dir, tab := b.TempDir(), chromedp.FromContext(b.ctx)
	_, err := chromedp.Call(b.ctx, chrome.SetDownloadBehavior, chrome.SetDownloadBehaviorParams{
		Behavior:         "allow",
		BrowserContextID: tab.BrowserContextID,
		DownloadPath:     dir,
	})
	require.NoError(b, err)
	b.press(button)
	require.Eventually(b, func() bool {
		content, err = os.ReadFile(filepath.Join(dir, name))
		return err == nil
	}, stepTimeout, stepTimeout/1000)
	return content
}

// inspect checks the layout and the accessibility of a page.
func (b *browser) inspect(name, page string) {
	b.Helper()
	axe, err := os.ReadFile("../../../webui/frontend/node_modules/axe-core/axe.min.js")
	require.NoError(b, err)
	b.visit(page)
	for _, width := range []int64{360, 1280} {
		b.do(chromedp.EmulateViewport(width, 800))
		if out := eval[[]string](b, outside); len(out) > 0 {
			b.Errorf("%s at %d px: %s", name, width, out)
		}
	}
	b.pictures(name)
	b.readable(name, string(axe))
	b.do(chromedp.EmulateViewport(1280, 800))
	b.visit(page)
}

func TestVolumePages_ImportRestoreAndDownload(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	first := k.Create("First", nil) // it runs once the agent has connected, which an import needs
	k.Act("start", first)
	k.WaitState(stepTimeout, first, "running")
	k.CLI("volume", "import", "Demo", "course", tarFile(t, "notes.txt", "first version"))
	b := open(t, "http://"+k.Addr)
	logIn(b)
	b.visit("/volumes/project/" + k.Project())
	page := b.href(`a[href$="/course"]`)
	b.visit(page)
	b.press(`[formaction*="/snapshot/"]`)
	b.shows("succeeded")

	upload := func(file string) {
		b.visit(b.href(`a[href*="/import/"]`))
		b.do(chromedp.Click("#f-replace"), chromedp.SetUploadFiles("#f-file", []string{file}), submit("#f-file"))
	}
	upload(tarFile(t, "../outside", "escaped"))
	b.shows("The archive was not imported")
	upload(tarFile(t, "notes.txt", "second version"))
	b.until("the import has ended", `location.pathname.includes("/detail/") && `+
		`document.querySelectorAll('[formaction*="/restore/"]').length > 1`)
	b.shows("The archive was imported")
	require.Contains(t, string(b.download(`[formaction$="/export/`+k.Project()+`/course"]`, "course.tar")),
		"second version")

	b.confirm(`tr:last-child [formaction*="/restore/"]`)
	b.shows("The snapshot was restored")
	require.Contains(t, k.CLI("volume", "export", "Demo", "course", "-"), "first version")
	b.inspect("volume", page)
}
