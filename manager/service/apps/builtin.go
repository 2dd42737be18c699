package apps

import (
	"slices"
	"time"

	"kiosc/cluster/environment"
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
	// Runtime is the short name of a template with which code can be deployed.
	Runtime string
	// Framework is set if the runtime has a built variant; see WithEnvironment.
	Framework environment.Framework
}

const (
	notebookPath = "/home/jovyan/work"
	// Images without JupyterLab get the classic Notebook. Both read the NotebookApp options. The LabApp options keep
	// JupyterLab from contacting PyPI and its news feed.
	runJupyter  = `sh -c '` + execJupyter
	execJupyter = `exec "$(command -v jupyter-lab || command -v jupyter-notebook)" "$@"' jupyter ` +
		`--no-browser --allow-root --ip=0.0.0.0 --port=8888 --notebook-dir=` + notebookPath +
		` --NotebookApp.token= --NotebookApp.base_url=__KIOSC_BASE_URL__ --LabApp.extension_manager=readonly ` +
		`--LabApp.news_url=None --LabApp.check_for_updates_class=jupyterlab.NeverCheckForUpdate`
)

// BuiltIns returns the built-in templates, the runtimes first. docs/cookbook.md describes the others.
func BuiltIns() []BuiltIn {
	return append(slices.Clone(builtInRuntimes()),
		builtIn("0c8e2d47-31b9-4f6a-8e25-000000000002", "Persistent Python workspace. Each user's files are saved.",
			spec.Spec{
				Title:      "JupyterLab",
				Repository: "quay.io/jupyter/scipy-notebook",
				Tag:        "2025-03-14",
				Port:       8888,
				Command:    runJupyter,
				KeepPrefix: true,
				Instances:  spec.PerUser,
				Volumes:    []spec.VolumeMount{{Name: "notebooks-{user}", Path: notebookPath}},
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
	)
}

func builtIn(id string, summary msg.Text, s spec.Spec) BuiltIn {
	s.Timeout, s.MaxRetries, s.InactivityDays = DefaultTimeout, DefaultMaxRetries, DefaultMaxInactivity
	s.PullPolicy = spec.PullMissing
	epoch := time.Unix(0, 0).UTC()
	return BuiltIn{Template: state.Template{ID: id, Spec: s, CreatedAt: epoch, ModifiedAt: epoch}, Summary: summary}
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
