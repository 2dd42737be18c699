package apps

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/service/apps/launcher"
)

const codePath = "/srv/app"

// builtInRuntimes are described in docs/deploying.md#templates-for-code. builtindetect.go has their detection rules.
var builtInRuntimes = sync.OnceValue(func() []BuiltIn {
	static := runtime("static", "c41d7e92-6b05-48f3-a17e-000000000007", "HTML reports and websites. Needs no registry.",
		nil, spec.Spec{
			Title:       "Static site",
			Repository:  spec.StaticRepository,
			Tag:         spec.OwnImageTag,
			Port:        8080,
			Environment: variables(),
			BundlePath:  codePath,
		})
	shiny := rRuntime("shiny", "5b1f6c1e-7a52-4c0b-9d41-000000000001", "A Shiny app written in R.", "r:shiny",
		spec.Spec{Title: "Shiny", Repository: "rocker/shiny", Tag: "4.4.2", Port: 3838, MainFile: "app.R",
			Command: launcher.R("keep.R", "shiny.R")})
	jupyter := runtime("jupyter", "a95e4c38-07f1-4d62-8cb9-000000000009",
		"Temporary copies of your notebooks. Changes are not saved.", environment.Framework{"python:jupyterlab"},
		spec.Spec{
			Title:       "Jupyter",
			Repository:  "quay.io/jupyter/scipy-notebook",
			Tag:         "2025-03-14",
			Port:        8888,
			Environment: []byte(`{` + PipEnvironment + `}`),
			// By default, a terminal has a login shell, which resets PATH.
			Command: launcher.JupyterConfig("compress.py", "tornado.py") +
				` sh -c 'PATH=/kiosc-deps/bin:$PATH; ` + execJupyter +
				` '--NotebookApp.terminado_settings={"shell_command":["bash"]}'`,
			KeepPrefix:     true,
			Instances:      spec.PerUser, // everyone who opens it gets a shell
			BundlePath:     notebookPath,
			LockFile:       "requirements.txt",
			InstallCommand: PipInstallCommand,
		})
	return slices.Concat([]BuiltIn{static, shiny}, pythonRuntimes(), otherRRuntimes(), []BuiltIn{jupyter})
})

func pythonRuntimes() []BuiltIn {
	return []BuiltIn{
		pythonRuntime("shiny-python", "68b3f0a5-d29c-4e71-b584-000000000008", "A Shiny app written in Python.", "shiny",
			spec.Spec{Title: "Shiny for Python", Port: 8000,
				Command: launcher.Python("compress.py", "asgi.py", "shiny.py")}),
		pythonRuntime("streamlit", "93d05f28-4e1c-47ab-a6c9-000000000004", "A Streamlit app.", "streamlit",
			spec.Spec{Title: "Streamlit", Port: 8501,
				Command: launcher.Python("compress.py", "asgi.py", "streamlit.py")},
			// Without a browser address, Streamlit asks an internet service for the external IP address.
			`"STREAMLIT_BROWSER_GATHER_USAGE_STATS":"false"`, `"STREAMLIT_BROWSER_SERVER_ADDRESS":"localhost"`,
			`"STREAMLIT_SERVER_ADDRESS":"0.0.0.0"`, `"STREAMLIT_SERVER_FILE_WATCHER_TYPE":"none"`,
			`"STREAMLIT_SERVER_HEADLESS":"true"`),
		pythonRuntime("dash", "7f26b8d4-9a03-4e57-83d2-000000000005", "A Plotly Dash app.", "dash waitress",
			spec.Spec{Title: "Dash", Port: 8050,
				Command: launcher.Python("load.py", "compress.py", "wsgi.py", "dash.py")},
			// HOST is for commands of your own that call run().
			`"DASH_REQUESTS_PATHNAME_PREFIX":"__KIOSC_BASE_URL__"`, `"HOST":"0.0.0.0"`),
		pythonRuntime("flask", "1d7c4b60-58e2-4a9f-b3d1-000000000010", "A Flask website or API.", "flask waitress",
			spec.Spec{Title: "Flask", Port: 8000,
				Command: launcher.Python("load.py", "compress.py", "wsgi.py", "flask.py")}),
		pythonRuntime("fastapi", "b60e9a27-c413-4d85-9f72-000000000011", "A FastAPI service.",
			"fastapi uvicorn websockets",
			spec.Spec{Title: "FastAPI", Port: 8000,
				Command: launcher.Python("load.py", "compress.py", "asgi.py", "fastapi.py")}),
		pythonRuntime("gradio", "3e85d1f9-2b76-40ca-8a64-000000000012", "A Gradio app.",
			"gradio pytz", // Gradio imports pytz, which its Conda package does not require
			spec.Spec{Title: "Gradio", Port: 7860, Command: launcher.Python("load.py", "gradio.py")},
			`"GRADIO_ANALYTICS_ENABLED":"False"`, `"HF_HUB_DISABLE_TELEMETRY":"1"`),
		pythonRuntime("panel", "d92a6c04-7e38-4b1d-a5f0-000000000013", "A HoloViz Panel app.", "panel nbformat",
			spec.Spec{Title: "Panel", Port: 5006, KeepPrefix: true,
				Command: launcher.Python("load.py", "compress.py", "tornado.py", "panel.py")},
			`"BOKEH_RESOURCES":"server"`), // instead of a CDN
		pythonRuntime("voila", "84f3b7ae-0d51-4c69-92be-000000000014", "A notebook as a dashboard, without its code.",
			"voila ipykernel", spec.Spec{Title: "Voila", Port: 8866, KeepPrefix: true, MainFile: "index.ipynb",
				Command: launcher.Python("compress.py", "tornado.py", "voila.py")}),
		pythonRuntime("marimo", "6a1058cd-f9b4-4e27-87c3-000000000015", "A marimo notebook as a read-only app.",
			"marimo", spec.Spec{Title: "marimo", Port: 2718, KeepPrefix: true, Command: launcher.Python("marimo.py")},
			`"MARIMO_SKIP_UPDATE_CHECK":"1"`),
	}
}

func otherRRuntimes() []BuiltIn {
	return []BuiltIn{
		rRuntime("plumber", "f5c92e13-a687-4f40-bd19-000000000016", "An API written in R.", "r:plumber",
			spec.Spec{Title: "Plumber", Repository: "rstudio/plumber", Tag: "v1.2.0", Port: 8000, MainFile: "plumber.R",
				Entrypoint: "env", Command: launcher.R("plumber.R")}), // the image's entrypoint starts an example
		rRuntime("rmarkdown", "29be70d6-4c1a-4583-9e6f-000000000017", "An R Markdown document with a Shiny runtime.",
			"r:rmarkdown r:shiny conda:pandoc", spec.Spec{Title: "R Markdown with Shiny", Repository: "rocker/shiny",
				Tag: "4.4.2", Port: 3838, MainFile: "index.Rmd", Command: launcher.R("keep.R", "rmarkdown.R")}),
		rRuntime("quarto", "c7043f8b-95de-42a6-b081-000000000018", "A Quarto document with a Shiny server.",
			"r:rmarkdown r:shiny python:shiny python:ipykernel python:nbclient python:pyyaml conda:quarto",
			spec.Spec{Title: "Quarto with Shiny", Repository: "rocker/verse", Tag: "4.4.2", Port: 3838,
				MainFile: "index.qmd", Command: launcher.Shell("quarto.sh")}),
	}
}

// pythonRuntime takes the names of the framework's packages, and variables as members of a JSON object.
func pythonRuntime(name, id string, summary msg.Text, packages string, s spec.Spec, members ...string) BuiltIn {
	s.Repository, s.Tag, s.BundlePath = "python", "3.12-slim", codePath
	s.Init = true // as process 1, Python and R ignore SIGTERM
	s.LockFile, s.InstallCommand = "requirements.txt", pipInstallWith(packages)
	s.Environment = variables(append(members, PipEnvironment, `"PYTHONUNBUFFERED":"1"`)...)
	if s.MainFile == "" {
		s.MainFile = "app.py"
	}
	var framework environment.Framework
	for name := range strings.FieldsSeq(packages) {
		framework = append(framework, "python:"+name)
	}
	return runtime(name, id, summary, framework, s)
}

func rRuntime(name, id string, summary msg.Text, framework string, s spec.Spec) BuiltIn {
	s.BundlePath, s.Init, s.Environment = codePath, true, variables(RenvEnvironment)
	s.LockFile, s.InstallCommand = "renv.lock", RenvInstallCommand
	return runtime(name, id, summary, strings.Fields(framework), s)
}

// variables joins members of a JSON object. It adds the main file, whose name needs no quoting in a variable.
func variables(members ...string) []byte {
	members = append(members, `"MAIN_FILE":"`+spec.MainFilePlaceholder+`"`)
	var byName map[string]string
	_ = json.Unmarshal([]byte("{"+strings.Join(members, ",")+"}"), &byName) // they are constants
	sorted, _ := json.Marshal(byName)                                       // as in a stored environment
	return sorted
}

func runtime(name, id string, summary msg.Text, f environment.Framework, s spec.Spec) BuiltIn {
	s.Detect = strings.Join(detectionRules[name], "\n")
	b := builtIn(id, summary, s)
	b.Runtime, b.Framework = name, f
	return b
}
