package apps

import (
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// BuiltIn is a template that is part of the binary. It is never stored, so each release can change it.
type BuiltIn struct {
	// Template has a fixed ID, because containers refer to it.
	state.Template
	// Summary describes the template. Containers do not inherit it, unlike the description.
	Summary msg.Text
}

// installPackages installs Python packages into a volume. Later starts find them there and need no package index.
func installPackages(names string) string {
	return "cd /srv/app; pip install --user " + names + "; " +
		"if [ -f requirements.txt ]; then pip install --user -r requirements.txt; fi; "
}

const pythonEnvironment = `"PIP_DISABLE_PIP_VERSION_CHECK":"1","PYTHONUNBUFFERED":"1","PYTHONUSERBASE":"/srv/packages"`

// BuiltIns returns the built-in templates. docs/cookbook.md describes them.
func BuiltIns() []BuiltIn {
	return []BuiltIn{
		builtIn("5b1f6c1e-7a52-4c0b-9d41-000000000001", "An R Shiny app, run from a volume.", spec.Spec{
			Title:      "Shiny",
			Repository: "rocker/shiny",
			Tag:        "4.4.2",
			Port:       3838,
			Command: `Rscript -e 'shiny::runApp(if (length(dir("/srv/app"))) "/srv/app" else ` +
				`system.file("examples", "01_hello", package = "shiny"), host = "0.0.0.0", port = 3838)'`,
			Init:    true, // as process 1, R ignores SIGTERM
			Volumes: []spec.VolumeMount{{Name: "shiny-app", Path: "/srv/app"}},
		}),
		builtIn("0c8e2d47-31b9-4f6a-8e25-000000000002", "Python notebooks, with a personal volume for each user.",
			spec.Spec{
				Title:      "JupyterLab",
				Repository: "quay.io/jupyter/scipy-notebook",
				Tag:        "2025-03-14",
				Port:       8888,
				// Images without JupyterLab get the classic Notebook. Both read the NotebookApp options.
				Command: `sh -c 'exec "$(command -v jupyter-lab || command -v jupyter-notebook)" "$@"' jupyter ` +
					`--no-browser --allow-root --ip=0.0.0.0 --port=8888 --notebook-dir=/home/jovyan/work ` +
					`--NotebookApp.token= --NotebookApp.base_url=__KIOSC_BASE_URL__`,
				KeepPrefix: true,
				Instances:  spec.PerUser,
				Volumes:    []spec.VolumeMount{{Name: "notebooks-{user}", Path: "/home/jovyan/work"}},
			}),
		builtIn("e47a90b3-c6d8-4215-b7f3-000000000003", "The R IDE, with a personal home directory for each user.",
			spec.Spec{
				Title:       "RStudio",
				Repository:  "rocker/rstudio",
				Tag:         "4.4.2",
				Port:        8787,
				Environment: []byte(`{"DISABLE_AUTH":"true"}`),
				// With DISABLE_AUTH, the image's init copies this file over rserver.conf.
				Command: `sh -c 'echo www-root-path=__KIOSC_BASE_URL__ >> /etc/rstudio/disable_auth_rserver.conf ` +
					`&& exec /init'`,
				Instances: spec.PerUser,
				Volumes:   []spec.VolumeMount{{Name: "rstudio-{user}", Path: "/home/rstudio"}},
			}),
		builtIn("93d05f28-4e1c-47ab-a6c9-000000000004", "A Streamlit app, run from a volume.", spec.Spec{
			Title:      "Streamlit",
			Repository: "python",
			Tag:        "3.12-slim",
			Port:       8501,
			// Without a browser address, Streamlit asks an internet service for the external IP address.
			Environment: []byte(`{` + pythonEnvironment + `,"STREAMLIT_BROWSER_GATHER_USAGE_STATS":"false",` +
				`"STREAMLIT_BROWSER_SERVER_ADDRESS":"localhost",` +
				`"STREAMLIT_SERVER_ADDRESS":"0.0.0.0","STREAMLIT_SERVER_HEADLESS":"true"}`),
			Command: `sh -ec '` + installPackages("streamlit") +
				`if [ -f app.py ]; then exec python -m streamlit run app.py; fi; exec python -m streamlit hello'`,
			Init: true,
			Volumes: []spec.VolumeMount{
				{Name: "streamlit-app", Path: "/srv/app"},
				{Name: "streamlit-packages", Path: "/srv/packages"},
			},
		}),
		builtIn("7f26b8d4-9a03-4e57-83d2-000000000005", "A Plotly Dash app, run from a volume.", spec.Spec{
			Title:       "Dash",
			Repository:  "python",
			Tag:         "3.12-slim",
			Port:        8050,
			Environment: []byte(`{"DASH_REQUESTS_PATHNAME_PREFIX":"__KIOSC_BASE_URL__",` + pythonEnvironment + `}`),
			Command: `sh -ec '` + installPackages("dash waitress") +
				`if [ ! -f app.py ]; then cd /tmp; echo "import dash; app = dash.Dash(); ` +
				`app.layout = dash.html.P(\"Import app.py into the volume.\")" > app.py; fi; ` +
				`exec python -m waitress --port=8050 app:app.server'`,
			Init: true,
			Volumes: []spec.VolumeMount{
				{Name: "dash-app", Path: "/srv/app"},
				{Name: "dash-packages", Path: "/srv/packages"},
			},
		}),
		builtIn("2ac9e715-d84f-4b36-95a8-000000000006", "An explorer for single-cell data in an .h5ad file.", spec.Spec{
			Title:      "CELLxGENE",
			Repository: "quay.io/biocontainers/cellxgene",
			Tag:        "1.3.0--pyhdfd78af_0",
			Port:       5005,
			Command: "cellxgene launch https://cellxgene-example-data.czi.technology/pbmc3k.h5ad " +
				"--host 0.0.0.0 --port 5005 --user-generated-data-dir /annotations",
			Init:    true,
			Volumes: []spec.VolumeMount{{Name: "cellxgene-annotations", Path: "/annotations"}},
		}),
	}
}

func builtIn(id string, summary msg.Text, s spec.Spec) BuiltIn {
	s.Timeout, s.MaxRetries, s.InactivityDays = DefaultTimeout, DefaultMaxRetries, DefaultMaxInactivity
	s.PullPolicy = spec.PullMissing
	epoch := time.Unix(0, 0).UTC()
	return BuiltIn{state.Template{ID: id, Spec: s, CreatedAt: epoch, ModifiedAt: epoch}, summary}
}

// FindBuiltIn returns the built-in template with an ID.
func FindBuiltIn(id string) (_ BuiltIn, ok bool) {
	if id == "" { // most containers have no template, and lists call this for each
		return BuiltIn{}, false
	}
	all := BuiltIns()
	if i := slices.IndexFunc(all, func(b BuiltIn) bool { return b.ID == id }); i >= 0 {
		return all[i], true
	}
	return BuiltIn{}, false
}
