package apps

import (
	"encoding/json"
	"strings"

	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

const (
	codePath          = "/srv/app"
	pythonTag         = "3.12-slim"
	pythonEnvironment = PipEnvironment + `,"PYTHONUNBUFFERED":"1"`
)

// builtInRuntimes are described in docs/runtimes.md. Apps have the default priority in detection, so they win against
// the reports and notebooks that often lie beside them.
func builtInRuntimes() []BuiltIn {
	return []BuiltIn{
		runtime("static", "c41d7e92-6b05-48f3-a17e-000000000007", "HTML reports and websites. Needs no registry.",
			spec.Spec{
				Title:       "Static site",
				Repository:  spec.StaticRepository,
				Tag:         spec.OwnImageTag,
				Port:        8080,
				Environment: variables(),
				BundlePath:  codePath,
				Detect: "70: index.html\n70: _site/index.html\n70: _book/index.html\n" +
					`60: *.html /name="generator" content="(quarto|pandoc)/` + "\n" +
					"50: *.html\n50: *.htm\n40: docs/index.html\n40: public/index.html",
			}),
		runtime("shiny", "5b1f6c1e-7a52-4c0b-9d41-000000000001", "A Shiny app written in R.", spec.Spec{
			Title:       "Shiny",
			Repository:  "rocker/shiny",
			Tag:         "4.4.2",
			Port:        3838,
			Environment: variables(RenvEnvironment),
			// Shiny loads global.R and the folder R only if it is given a directory.
			Command: `Rscript -e 'app <- Sys.getenv("MAIN_FILE")' ` +
				`-e 'if (grepl("^(app|server|ui)[.]r$", tolower(basename(app)))) app <- dirname(app)' ` +
				`-e 'if (getwd() == "/") app <- system.file("examples", "01_hello", package = "shiny")' ` +
				`-e 'shiny::runApp(app, host = "0.0.0.0", port = 3838)'`,
			Init:           true, // as process 1, R and Python ignore SIGTERM
			BundlePath:     codePath,
			MainFile:       "app.R",
			LockFile:       "renv.lock",
			InstallCommand: RenvInstallCommand,
			Detect:         "app.R\nserver.R\n90: *.R shinyApp(",
		}),
		runtime("shiny-python", "68b3f0a5-d29c-4e71-b584-000000000008", "A Shiny app written in Python.", spec.Spec{
			Title:          "Shiny for Python",
			Repository:     "python",
			Tag:            pythonTag,
			Port:           8000,
			Environment:    variables(pythonEnvironment),
			Command:        python(`-m shiny run --host 0.0.0.0 --port 8000 "$MAIN_FILE"`),
			Init:           true,
			BundlePath:     codePath,
			MainFile:       "app.py",
			LockFile:       "requirements.txt",
			InstallCommand: PipInstallCommand + " shiny",
			Detect:         "app.py " + imports("shiny") + "\n90: *.py " + imports("shiny"),
		}),
		runtime("streamlit", "93d05f28-4e1c-47ab-a6c9-000000000004", "A Streamlit app.", spec.Spec{
			Title:      "Streamlit",
			Repository: "python",
			Tag:        pythonTag,
			Port:       8501,
			// Without a browser address, Streamlit asks an internet service for the external IP address.
			Environment: variables(pythonEnvironment, `"STREAMLIT_BROWSER_GATHER_USAGE_STATS":"false"`,
				`"STREAMLIT_BROWSER_SERVER_ADDRESS":"localhost"`, `"STREAMLIT_SERVER_ADDRESS":"0.0.0.0"`,
				`"STREAMLIT_SERVER_FILE_WATCHER_TYPE":"none"`, `"STREAMLIT_SERVER_HEADLESS":"true"`),
			Command:        python(`-m streamlit run --server.port 8501 "$MAIN_FILE"`),
			Init:           true,
			BundlePath:     codePath,
			MainFile:       "app.py",
			LockFile:       "requirements.txt",
			InstallCommand: PipInstallCommand + " streamlit",
			Detect: "streamlit_app.py\napp.py " + imports("streamlit") + "\nmain.py " + imports("streamlit") +
				"\n90: Home.py " + imports("streamlit") + "\n90: *.py st.set_page_config(\n90: *.py " +
				imports("streamlit"),
		}),
		runtime("dash", "7f26b8d4-9a03-4e57-83d2-000000000005", "A Plotly Dash app.", spec.Spec{
			Title:      "Dash",
			Repository: "python",
			Tag:        pythonTag,
			Port:       8050,
			// HOST is for apps that call run() when they are imported.
			Environment: variables(pythonEnvironment, `"DASH_REQUESTS_PATHNAME_PREFIX":"__KIOSC_BASE_URL__"`,
				`"HOST":"0.0.0.0"`),
			Command:        python(`-c "` + runDash + `"`),
			Init:           true,
			BundlePath:     codePath,
			MainFile:       "app.py",
			LockFile:       "requirements.txt",
			InstallCommand: PipInstallCommand + " dash waitress",
			Detect: "index.py " + imports("dash") + "\napp.py " + imports("dash") + "\n" +
				`90: *.py /\bDash\(/`,
		}),
		runtime("jupyter", "a95e4c38-07f1-4d62-8cb9-000000000009",
			"A folder of notebooks, with a temporary copy for each user.", spec.Spec{
				Title:          "Jupyter",
				Repository:     "quay.io/jupyter/scipy-notebook",
				Tag:            "2025-03-14",
				Port:           8888,
				Environment:    []byte(`{` + PipEnvironment + `}`),
				Command:        runJupyter,
				KeepPrefix:     true,
				Instances:      spec.PerUser, // everyone who opens it gets a shell
				BundlePath:     notebookPath,
				LockFile:       "requirements.txt",
				InstallCommand: PipInstallCommand,
				Detect:         "50: *.ipynb\n40: notebooks/*.ipynb",
			}),
	}
}

// runDash imports the main file and serves the Dash object in it, whatever its name. An image without waitress gets
// Flask's server.
const runDash = `
import dash, importlib.util, os, sys
folder, name = os.path.split(os.environ[\"MAIN_FILE\"])
sys.path.insert(0, os.path.abspath(folder))
names = vars(importlib.import_module(os.path.splitext(name)[0]))
apps = [one.server for one in names.values() if isinstance(one, dash.Dash)]
if not apps:
    sys.exit(name + \" must create its Dash object at module level.\")
if importlib.util.find_spec(\"waitress\"):
    importlib.import_module(\"waitress\").serve(apps[0], port=8050, threads=8)
else:
    apps[0].run(host=\"0.0.0.0\", port=8050, debug=False)`

// imports is the pattern of a detection rule for Python code that imports a package.
func imports(name string) string { return `/^\s*(import|from)\s+` + name + `\b/` }

// python returns a command that shows a hint until there is code, because the framework is installed with it. Only
// code changes the working directory.
func python(arguments string) string {
	return `sh -c 'if [ "$PWD" = / ]; then cd "$(mktemp -d)"; ` +
		`echo "This app has no code yet. Deploy a folder to it." > index.html; ` +
		`exec python3 -m http.server "$CONTAINER_PORT"; fi; exec python3 ` + arguments + `'`
}

// variables joins members of a JSON object. It adds the main file, whose name needs no quoting in a variable.
func variables(members ...string) []byte {
	members = append(members, `"MAIN_FILE":"`+spec.MainFilePlaceholder+`"`)
	var byName map[string]string
	_ = json.Unmarshal([]byte("{"+strings.Join(members, ",")+"}"), &byName) // they are constants
	sorted, _ := json.Marshal(byName)                                       // as in a stored environment
	return sorted
}

func runtime(name, id string, summary msg.Text, s spec.Spec) BuiltIn {
	b := builtIn(id, summary, s)
	b.Runtime, b.Framework = name, frameworks[name]
	return b
}

var frameworks = map[string]environment.Framework{
	"shiny":        {"r:shiny"},
	"shiny-python": {"python:shiny"},
	"streamlit":    {"python:streamlit"},
	"dash":         {"python:dash", "python:waitress"},
	"jupyter":      {"python:jupyterlab"},
}
