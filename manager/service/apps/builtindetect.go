package apps

// detectionRules has the lines of each built-in runtime's rule. Released CLIs evaluate them, so their syntax is fixed.
//
// The priorities are:
//   - 100 for a usual file name, and 90 for the code of an app.
//   - 80 to 89 for frameworks that others are built on or that sites have had their own rules for. Of two that one file
//     uses, the outer one is higher.
//   - 75 for a file that only imports a framework, as an app's modules do too.
//   - Up to 70 for reports and notebooks, which often lie beside an app.
var detectionRules = map[string][]string{
	"static": {"70: index.html", "70: _site/index.html", "70: _book/index.html",
		`60: *.html /name="generator" content="(quarto|pandoc)/`, "50: *.html", "50: *.htm",
		"40: docs/index.html", "40: public/index.html"},
	"shiny": {"app.R", "server.R", `90: *.R /^[^#\n]*\bshinyApp\(/`, "85: R/run_app.R"},
	"shiny-python": {"app.py " + imports("shiny"),
		`90: *.py /^(from|import) shiny(\.express| import express|\b(?s:.*)\bApp\()/`, "75: *.py " + imports("shiny")},
	"streamlit": {"streamlit_app.py", "app.py " + imports("streamlit"), "main.py " + imports("streamlit"),
		"90: Home.py " + imports("streamlit"), "90: *.py st.set_page_config(",
		`90: *.py /^import streamlit\b(?s:.*)^(if __name__|(with |if |\w[\w, ]*= *)?st\.)/`,
		"75: *.py " + imports("streamlit")},
	"dash":  {"index.py " + imports(`dash(_\w+)?`), "app.py " + imports("dash"), `90: *.py /\bDash(Proxy)?\(/`},
	"flask": {"87: app.py " + creates("Flask"), "87: main.py " + creates("Flask"), "82: *.py " + creates("Flask")},
	"fastapi": {"88: main.py " + creates("FastAPI"), "88: app.py " + creates("FastAPI"),
		"83: *.py " + creates("FastAPI")},
	"gradio": {"86: app.py " + imports("gradio"), `81: *.py /\b(import|from) gradio\b(?s:.*)\.launch\(/`,
		`80: *.py /\b(gr|gradio)\.(Blocks|\w*Interface)\(/`},
	"panel": {"85: app.py " + servable, "81: *.py " + servable, "80: *.ipynb .servable("},
	// A notebook is a dashboard only if the folder asks for Voila; see bundle.UsesVoila.
	"voila":  {"30: index.ipynb", "30: app.ipynb", "30: dashboard.ipynb", "30: *.ipynb"},
	"marimo": {"89: app.py " + marimoApp, "89: *.py " + marimoApp},
	"plumber": {"app.R " + plumberCode, "server.R " + plumberCode, `88: entrypoint.R /plumb|\bpr\(/`, "88: plumber.R",
		"82: *.R " + plumberCode},
	"rmarkdown": {"85: index.Rmd " + shinyDocument, "85: *.Rmd " + shinyDocument},
	"quarto":    {"85: index.qmd " + shinyDocument, "85: *.qmd " + shinyDocument},
	"jupyter":   {"50: *.ipynb", "40: notebooks/*.ipynb"},
}

const (
	servable    = `/\.servable\(|\b(pn|panel)\.serve\(/`
	marimoApp   = `/^app = marimo\.App\(/`
	plumberCode = `/^#[*'] *@(get|post|put|delete) +\/|^[^#\n]*\b(plumb|pr_get|pr_post|pr_run|Plumber\$new)\(/`
	// shinyDocument matches only the header, because a text about Shiny can quote these lines.
	shinyDocument = `/\A\s*---.*\n(([^-\n].*|-[^-].*)?\n)*(runtime|server):\s*(type:\s*)?["']?shiny/`
)

// imports is the pattern for Python code that imports a package.
func imports(name string) string { return `/^\s*(import\s+([\w. ]+, *)*|from\s+)` + name + `\b/` }

// creates is the pattern for Python code that creates an object of a class, or derives a class from it.
func creates(class string) string { return `/^[^#\n]*(\b` + class + `\(|\((\w+\.)?` + class + `\):)/` }
