//go:build e2e

package e2e_test

import (
	"strconv"
	"strings"

	"github.com/chromedp/chromedp"
)

// choose opens the form of a card on the page "Create container".
func (l *life) choose(card string) {
	l.Helper()
	l.visit("/containers/create/" + l.as.Project())
	l.to(eval[string](l.browser, `[...document.querySelectorAll(".choices a")].
		find((one) => one.textContent === `+strconv.Quote(card)+`).href`))
	l.until("the form is ready", `document.querySelector(".spec-summary:not([hidden])")`)
}

// startTemplate saves and starts the built-in template with the recipe's title. It changes only the image.
func (l *life) startTemplate() {
	l.Helper()
	l.choose(l.title)
	l.do(chromedp.SetValue("#f-repository", "kiosc-e2e/apps"), chromedp.SetValue("#f-tag", "1"),
		chromedp.Click(`.spec-actions [name=start]`))
	l.until("the container is shown", `location.pathname.startsWith("/containers/detail/")`)
	l.id = strings.TrimPrefix(eval[string](l.browser, `location.pathname`), "/containers/detail/")
}

// shinyRecipe creates a container from the runtime with the real Shiny, and then deploys code to it.
func shinyRecipe(l *life) {
	l.startTemplate()
	l.visit("/containers/proxy/lobby/" + l.id)
	l.until("the example app has drawn its plot", `document.querySelector("#distPlot img")`)

	l.k.CLI("deploy", "../apps/app.R", "--project", l.as.Project(), "--title", l.title, "--wait=2m")
	l.visit("/containers/proxy/lobby/" + l.id)
	l.until("the deployed app responds", `document.getElementById("sum")?.textContent === "sum = 385"`)
}

// jupyterRecipe follows the section "JupyterLab" of the cookbook with the real Jupyter Notebook.
func jupyterRecipe(l *life) {
	const idle = `window.Jupyter?.notebook?.kernel?.is_connected() &&
		document.querySelector("#kernel_indicator_icon.kernel_idle_icon")`
	const printed = `document.querySelector(".output_text pre, .output_stream pre")?.innerText.trim() === "42"`
	app := func() string { return "/containers/proxy/" + l.id + "/" }
	l.startTemplate()
	l.visit("/containers/proxy/lobby/" + l.id)
	l.until("Jupyter asks for no token", `document.querySelector("#notebook_list") && window.Jupyter?.notebook_list`)
	// The button "New" does the same, but opens another window.
	eval[bool](l.browser, `Jupyter.notebook_list.contents.new_untitled("", {type: "notebook"}).
		then((file) => { location.href = "`+app()+`notebooks/" + file.path; }) !== null`)
	l.until("the kernel is connected", idle)
	eval[bool](l.browser, `Jupyter.notebook.get_cell(0).set_text("print(6 * 7)") === undefined`)
	l.do(chromedp.Click(`button[data-jupyter-action="jupyter-notebook:run-cell-and-select-next"]`))
	l.until("the cell has printed", printed+" && "+idle)
	l.do(chromedp.Click(`button[data-jupyter-action="jupyter-notebook:save-notebook"]`))
	l.until("the notebook is saved", `!Jupyter.notebook.dirty`)
	eval[bool](l.browser, `(window.onbeforeunload = null) === null`)

	l.visit("/containers/detail/" + l.id)
	l.as.Act("stop", l.id)
	l.as.WaitState(appPatience, l.id, "exited")
	l.as.Wait(appPatience, "the instance is gone", func() bool { return len(l.k.Containers(l.id)) == 0 })
	l.as.Act("start", l.id)
	l.visit("/containers/proxy/lobby/" + l.id)
	l.until("the notebook is listed", `document.querySelector("#notebook_list")?.innerText.includes("Untitled.ipynb")`)
	l.visit(app() + "notebooks/Untitled.ipynb")
	l.until("it has its output", printed)
}
