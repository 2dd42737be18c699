//go:build e2e

package e2e_test

import (
	"os/exec"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestJupyter_KeepsNotebooksInTheOfferedVolume uses a non-root image whose VOLUME path belongs to root.
func TestJupyter_KeepsNotebooksInTheOfferedVolume(t *testing.T) {
	t.Parallel()
	const work = "/home/jovyan/work"
	testbed.ImageFrom(t, "kiosc-e2e/notebook:1", "kiosc-e2e/apps:1", "../apps/hello.ipynb",
		"ENV HOME=/tmp", "VOLUME "+work, "USER 1000", `ENTRYPOINT ["false"]`)
	k := testbed.Start(t)
	id := k.Create("Notebook", map[string]any{
		"repository":     "kiosc-e2e/notebook",
		"container_port": 8888,
		"keep_prefix":    true,
		"init":           true,
		"entrypoint":     "jupyter notebook",
		"command": "--no-browser --ip=0.0.0.0 --notebook-dir=" + work +
			" --NotebookApp.token= --NotebookApp.base_url=__KIOSC_BASE_URL__",
	})
	b := open(t, "http://"+k.Addr)
	logIn(b)
	b.visit("/containers/create/" + k.Project() + "?blank=true")
	b.until("the form opens", `document.querySelector("#try-command:not([hidden])")`)
	b.do(chromedp.SendKeys("#f-tag", "1"), chromedp.SendKeys("#f-repository", "kiosc-e2e/notebook"))
	b.until("the form names the path", `document.body.innerText.includes("The image stores data in `+work+`.")`)
	b.shot("volume-hint")

	b.visit("/containers/detail/" + id)
	k.Act("start", id)
	k.WaitState(appPatience, id, "running")
	require.True(t, k.LogHas(id, "The image stores data in "+work))
	const offer = `a[href*="add_volumes"]`
	b.until("a volume is offered", `document.querySelector('`+offer+`')`)
	b.shot("volume-offer")

	before := k.Containers(id)[0]
	b.visit(b.href(offer))
	b.shot("volume-form")
	b.do(submit("#f-title"))
	k.Wait(appPatience, "the restart", func() bool {
		now := k.Containers(id)
		return len(now) == 1 && now[0] != before && k.State(id) == "running"
	})
	out, err := exec.Command("docker", "exec", k.Containers(id)[0], "cp", "/apps/hello.ipynb", work).CombinedOutput()
	require.NoError(t, err, "the image's user writes to the volume: %s", out)

	b.visit("/containers/" + k.Project())
	b.do(chromedp.Click(`input[value="`+id+`"]`), chromedp.Click(`#bulk [formaction$="stop"]`))
	b.until("a dialog warns", `document.querySelector("dialog.ask")?.innerText.includes("are discarded")`)
	b.shot("volume-warning")
	b.do(chromedp.Click("dialog.ask .btn-danger"))
	k.WaitState(appPatience, id, "exited")
	b.visit("/containers/proxy/lobby/" + id)
	k.WaitState(appPatience, id, "running")
	b.untilFor(settling, "the notebook is kept",
		`document.querySelector("#notebook_list")?.innerText.includes("hello.ipynb")`)
}
