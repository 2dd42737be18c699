package bundle

import (
	"slices"
	"strings"
)

// Signs are findings that select no runtime, but bear on the choice. No runtime's name has a colon.
const (
	// AppCode is probably part of a web app, whether or not Kiosc has a runtime for it.
	AppCode = "sign:app"
	// EntryPoint is a Python file that starts an app of another module.
	EntryPoint = "sign:entry"
	// HostedDash is a Dash app on a Flask server, and MountedDash is one below a path of that server.
	HostedDash  = "sign:hosted"
	MountedDash = "sign:mounted"
	// UsesVoila is a file that configures or requires Voila.
	UsesVoila = "sign:voila"
	// Report is the source of a document, and ReportProject is the configuration of a website or book.
	Report        = "sign:report"
	ReportProject = "sign:project"
)

const (
	importsApp    = ` /^from [\w.]+ import .*\b(app|application|create_app|make_app)\b/`
	requiresVoila = ` /^[^#\n]*\bvoila\b/`
)

var signs = []Runtime{
	{Name: AppCode, Rule: `app.py
manage.py
server.py
wsgi.py
asgi.py
ui.R
index.php
server.js
config.ru
Procfile
*.py /^(import|from) (django|flask|fastapi|starlette|quart|sanic|bottle|falcon|cherrypy|pyramid|litestar|tornado)\b/
*.py /^(import|from) (dash|gradio|nicegui|reflex|solara|taipy|chainlit|mesop|flet|h2o_wave|trame|vizro|pywebio)\b/
*.py /\bcurdoc\(|\bweb\.Application\(|\.serve_forever\(|\buvicorn\.run\(/
*.R /^[^#\n]*\b((runApp|shinyServer|startServer|runServer)\(|(ambiorix|fiery|RestRserve|plumber2|rhino)(::|\)))/
*.jl /^using .*\b(Genie|GenieFramework|Dash|Oxygen)\b/
package.json /"(express|fastify|koa|next|nuxt|react-scripts|vite)" *:/`},
	{Name: EntryPoint, Rule: "wsgi.py" + importsApp + "\nasgi.py" + importsApp + "\nmain.py" + importsApp +
		"\nrun.py" + importsApp + "\napp.py" + importsApp},
	{Name: HostedDash, Rule: `*.py /\bDash\((?s:.*)(\bserver *=|\.init_app\()/`},
	{Name: MountedDash, Rule: `*.py /\bDash\((?s:.*)\b(url_base_pathname|routes_pathname_prefix) *= *["']\/\w/`},
	{Name: UsesVoila, Rule: "voila.json\nrequirements*.txt" + requiresVoila + "\nenvironment.y*ml" + requiresVoila +
		"\npyproject.toml" + requiresVoila + "\nPipfile" + requiresVoila + "\nbinder/requirements.txt" + requiresVoila +
		"\nbinder/environment.yml" + requiresVoila},
	{Name: Report, Rule: "*.qmd\n*.Rmd"},
	{Name: ReportProject, Rule: "_quarto.y*ml\n_site.yml\n_bookdown.yml"},
}

// auxiliaryFolders hold tests, other people's code or generated files.
var auxiliaryFolders = []string{"test", "tests", "testthat", "testdata", "node_modules", "renv", "packrat", "rsconnect",
	"venv", "site-packages", "vendor", "vendored", "third_party", "third-party", "site_libs", "_site", "_book",
	"_build", "_extensions", "_freeze", "man", "vignettes", "data-raw"}

// IsAuxiliary reports whether an app in a folder is not what its owner wants to deploy.
func IsAuxiliary(folder string) bool {
	return folder != "." && slices.ContainsFunc(strings.Split(strings.ToLower(folder), "/"), func(name string) bool {
		return strings.HasPrefix(name, ".") || strings.HasSuffix(name, "_files") ||
			slices.Contains(auxiliaryFolders, name)
	})
}
