package apps

import (
	"encoding/json"
	"maps"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// codePath is where the built-in runtimes, except Jupyter, expect the code.
const codePath = "/srv/app"

// builtInRuntimes are described in docs/runtimes.md. Apps have the default priority in detection, so they win against
// the reports and notebooks that often lie beside them.
func builtInRuntimes() []BuiltIn {
	return []BuiltIn{
		runtime("static", "c41d7e92-6b05-48f3-a17e-000000000007", "HTML reports and websites. Needs no registry.",
			spec.Spec{
				Title:      "Static site",
				Repository: spec.StaticRepository,
				Tag:        spec.OwnImageTag,
				Port:       8080,
				Detect: "70: index.html\n70: _site/index.html\n70: _book/index.html\n" +
					`60: *.html /name="generator" content="(quarto|pandoc)/` + "\n" +
					"50: *.html\n50: *.htm\n40: docs/index.html\n40: public/index.html",
			}),
		runtime("shiny", "5b1f6c1e-7a52-4c0b-9d41-000000000001", "A Shiny app written in R.", spec.Spec{
			Title:      "Shiny",
			Repository: "rocker/shiny",
			Tag:        "4.4.2",
			Port:       3838,
			// Shiny loads global.R and the folder R only if it is given a directory.
			Command: `Rscript -e 'app <- Sys.getenv("MAIN_FILE")' ` +
				`-e 'if (grepl("^(app|server|ui)[.]r$", tolower(basename(app)))) app <- dirname(app)' ` +
				`-e 'if (!length(dir())) app <- system.file("examples", "01_hello", package = "shiny")' ` +
				`-e 'shiny::runApp(app, host = "0.0.0.0", port = 3838)'`,
			MainFile: "app.R",
			LockFile: "renv.lock",
			Detect:   "app.R\nserver.R\n90: *.R shinyApp(",
		}),
		runtime("shiny-python", "68b3f0a5-d29c-4e71-b584-000000000008", "A Shiny app written in Python.",
			pythonApp("Shiny for Python", 8000, `python -m shiny run --host 0.0.0.0 --port 8000 "$MAIN_FILE"`,
				"app.py "+imports("shiny")+"\n90: *.py "+imports("shiny"))),
		runtime("streamlit", "93d05f28-4e1c-47ab-a6c9-000000000004", "A Streamlit app.",
			pythonApp("Streamlit", 8501, `python -m streamlit run "$MAIN_FILE"`,
				"streamlit_app.py\napp.py "+imports("streamlit")+"\nmain.py "+imports("streamlit")+
					"\n90: Home.py "+imports("streamlit")+"\n90: *.py st.set_page_config(\n90: *.py "+
					imports("streamlit")),
			map[string]string{
				"STREAMLIT_BROWSER_GATHER_USAGE_STATS": "false",
				// Without a browser address, Streamlit asks an internet service for the external IP address.
				"STREAMLIT_BROWSER_SERVER_ADDRESS":   "localhost",
				"STREAMLIT_SERVER_ADDRESS":           "0.0.0.0",
				"STREAMLIT_SERVER_FILE_WATCHER_TYPE": "none",
				"STREAMLIT_SERVER_HEADLESS":          "true",
			}),
		runtime("dash", "7f26b8d4-9a03-4e57-83d2-000000000005", "A Plotly Dash app.",
			pythonApp("Dash", 8050, `python -c "`+runDash+`"`,
				"app.py "+imports("dash")+"\n90: *.py /\\bDash\\(/"),
			// HOST is for apps that call run() when they are imported.
			map[string]string{"DASH_REQUESTS_PATHNAME_PREFIX": "__KIOSC_BASE_URL__", "HOST": "0.0.0.0"}),
		runtime("jupyter", "a95e4c38-07f1-4d62-8cb9-000000000009",
			"A folder of notebooks, with a temporary copy for each user.", spec.Spec{
				Title:      "Jupyter",
				Repository: "quay.io/jupyter/scipy-notebook",
				Tag:        "2025-03-14",
				Port:       8888,
				Command:    runJupyter,
				KeepPrefix: true,
				Instances:  spec.PerUser, // everyone who opens it gets a shell
				BundlePath: notebookPath,
				LockFile:   "requirements.txt",
				Detect:     "50: *.ipynb\n40: notebooks/*.ipynb",
			}),
	}
}

// runDash imports the main file and serves the Dash object in it, whatever its name. A redundant import would create
// a second one, so the file is imported as a module.
const runDash = `
import dash, importlib, os, sys
folder, name = os.path.split(os.environ[\"MAIN_FILE\"])
sys.path.insert(0, os.path.abspath(folder))
names = vars(importlib.import_module(os.path.splitext(name)[0]))
apps = [one for one in names.values() if isinstance(one, dash.Dash)]
if not apps: sys.exit(name + \" must create its Dash object at module level.\")
apps[0].server.run(host=\"0.0.0.0\", port=8050, debug=False, load_dotenv=False)`

// imports is the pattern of a detection rule for Python code that imports a package.
func imports(name string) string { return `/^\s*(import|from)\s+` + name + `\b/` }

// pythonApp shows a hint until it has code, because its framework is installed with the code's dependencies.
func pythonApp(title string, port int, command, rule string) spec.Spec {
	return spec.Spec{
		Title:      title,
		Repository: "python",
		Tag:        "3.12-slim",
		Port:       port,
		Command: `sh -c 'if [ -z "$(ls -A)" ]; then cd "$(mktemp -d)"; ` +
			`echo "This app has no code yet. Deploy a folder to it." > index.html; ` +
			`exec python -m http.server "$CONTAINER_PORT"; fi; exec ` + command + `'`,
		MainFile: "app.py",
		LockFile: "requirements.txt",
		Detect:   rule,
	}
}

// runtime completes the settings that all built-in runtimes share. The main file is passed in a variable, so that its
// name needs no quoting.
func runtime(name, id string, summary msg.Text, s spec.Spec, variables ...map[string]string) BuiltIn {
	environment := map[string]string{"MAIN_FILE": spec.MainFilePlaceholder}
	if s.LockFile == "requirements.txt" {
		environment["PYTHONUNBUFFERED"] = "1"
	}
	for _, more := range variables {
		maps.Copy(environment, more)
	}
	s.Environment, _ = json.Marshal(environment) // it has only strings
	if s.BundlePath == "" {
		// As process 1, R and Python ignore SIGTERM. Jupyter's image has its own init.
		s.BundlePath, s.Init = codePath, s.Repository != spec.StaticRepository
	}
	b := builtIn(id, summary, s)
	b.Runtime = name
	return b
}
