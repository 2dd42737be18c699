package derive_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"kiosc/cluster/environment"
)

func pythonExamples() []example {
	examples := slices.Concat(requirementsExamples, projectExamples(), pythonVersionExamples, importExamples)
	for i, e := range examples {
		if e.main == "" && e.framework != "python:jupyterlab" {
			examples[i].main = "app.py"
		}
	}
	return examples
}

var requirementsExamples = []example{{
	name: "requirements with includes",
	files: files{
		"requirements.txt": "# a comment\n-r base/more.txt\n-c pins.txt\n--extra-index-url " +
			"https://me:pw@lab.example/simple/\n" +
			"-i https://pypi.org/simple\n--pre\nDash[Testing, celery] >= 2.0, <4 # why\nMy_Lib==1.0 \\\n  " +
			"--hash=sha256:" +
			strings.Repeat("a", 64) + "\ncolorama ; sys_platform == 'win32'\n",
		"base/more.txt": "-r ../requirements.txt\nplotly==5.*\n",
		"pins.txt":      "waitress==3.0.0\nsix<2",
	},
	framework: "python:dash python:waitress",
	packages:  "colorama dash[celery,testing]>=2.0,<4 my-lib==1.0 plotly==5.* (six<2) waitress==3.0.0!",
	warnings:  []string{"(--pre)"},
	check: func(t *testing.T, plan environment.Plan) {
		assert.Equal(t, []string{"requirements.txt", "base/more.txt", "pins.txt"}, plan.Sources)
		assert.Equal(t, []environment.Repository{{Ecosystem: environment.Python, Name: "repository-lab-example",
			URL: "https://me:pw@lab.example/simple"}}, plan.Repositories)
		assert.Equal(t, "sys_platform == 'win32'", named(t, plan, "colorama").Marker)
		assert.Equal(t, "base/more.txt", named(t, plan, "plotly").Origin)
		assert.Len(t, named(t, plan, "my-lib").Hashes, 1)
	},
}, {
	name: "requirements with locations",
	files: files{
		"requirements.txt": "git+https://git.example/lab/Some-Repo.git@v1#subdirectory=py\nb @ " +
			"https://lab.example/b.zip\n" +
			"-e git+https://git.example/lab/x#egg=c\n./wheels/d_e-1.0-py3-none-any.whl\n-f wheels\nf==2.0\n-e " +
			".[plot]\n",
		"wheels/d_e-1.0-py3-none-any.whl": "d", "wheels/f-2.0.tar.gz": "f", "src/own/__init__.py": "import yaml",
		"pyproject.toml": "[project]\nname = 'own'\ndependencies = ['g']\noptional-dependencies = {plot = ['h'], x = " +
			"['i']}",
		"app.py": "import own, from_the_repository",
	},
	packages: `b@https://lab.example/b.zip c@git+https://git.example/lab/x#egg=c d-e@wheels/d_e-1.0-py3-none-any.whl
		f@wheels/f-2.0.tar.gz g h pyyaml? some-repo@git+https://git.example/lab/Some-Repo.git@v1#subdirectory=py`,
	warnings: []string{"requirements.txt (pyyaml): The code uses"},
	check: func(t *testing.T, plan environment.Plan) {
		assert.Equal(t, []string{"src"}, plan.ImportPaths)
		assert.Len(t, plan.Files, 2)
		assert.True(t, named(t, plan, "some-repo").Unnamed)
		assert.False(t, named(t, plan, "c").Unnamed)
	},
}, {
	name: "freeze of another machine",
	files: files{"Requirements.txt": "numpy @ file:///C:/b/abs_12/numpy_1695/work\npywin32==306\n" +
		"pkg_resources==0.0.0\nio\nsklearn==0.0\nappnope==0.1.4; sys_platform == 'darwin'"},
	packages: "appnope==0.1.4 numpy scikit-learn",
	warnings: []string{"(numpy): These packages have paths", "(pywin32, pkg-resources): Skipped", "(io): Skipped",
		"(sklearn → scikit-learn)"},
}, {
	name:     "export of uv",
	files:    generated("exported", files{"app.py": "import viewer, Bio"}),
	packages: "fast-math==1.5.2 forked==1.0 forked==2.0 plots==3.0 viewer==1.2.0 wincolor==0.4",
	warnings: []string{"(biopython): The code uses these packages, but the file does not list them, so they are not"},
}, {
	name: "nearest file",
	files: files{"a/b/app.py": "", "a/requirements.txt": "near", "environment.yml": "dependencies: [far]",
		"Pipfile":          "",
		"a/pyproject.toml": "[tool.ruff]", "packages.txt": "", "Dockerfile": "", "pixi.toml": "",
		".python-version": "3.11"},
	main: "a/b/app.py", packages: "near", interpreter: "3.11 from .python-version",
	warnings: []string{"Dockerfile: Not used", "Pipfile: Not used", "environment.yml: Not used",
		"packages.txt: Not used",
		"pixi.toml: Not used"},
}, {
	name: "pins before pyproject",
	files: files{"requirements.txt": "a==1", "pyproject.toml": "[project]\nrequires-python='>=3.13'\n" +
		"dependencies=['b']"},
	packages: "a==1", interpreter: "3.13 from pyproject.toml", warnings: []string{"pyproject.toml: Not used"},
}, {
	name: "manifest for Python",
	files: files{"deps.txt": "a", "manifest.json": `{"metadata": {"appmode": "python-dash"},
		"python": {"version": "3.11.7", "package_manager": {"package_file": "deps.txt"}}}`},
	packages: "a", interpreter: "3.11.7 from manifest.json",
}, {
	name: "manifest of a publishing client",
	files: files{"requirements.txt": "a==2", "environment.yml": "dependencies: [python=3.9, b]",
		".python-version": "3.11", "manifest.json": `{"kiosc_published": true, "metadata": {"appmode": "python-dash"},
		"environment": {"python": {"requires": "~=3.11.0"}},
		"python": {"version": "3.11.7", "package_manager": {"package_file": "requirements.txt"}}}`},
	packages: "a==2", interpreter: "3.11.7 from manifest.json", warnings: []string{"environment.yml: Not used"},
}}

func projectExamples() []example {
	const locked = "(fast-math==1.5.2) forked==1.0 forked==2.0 (plots==3.0) viewer[plot]==1.2.0 (wincolor==0.4)"
	checkLock := func(t *testing.T, plan environment.Plan) {
		assert.Len(t, named(t, plan, "fast-math").Hashes, 2, "those of the Linux wheels")
		assert.Contains(t, named(t, plan, "forked").Marker, "< '3.11'")
		assert.Len(t, plan.Repositories, 1)
	}
	return []example{{
		name: "uv.lock", files: generated("uv", files{"app.py": "import fast_math"}),
		packages: locked, interpreter: "3.11 from pins", check: checkLock,
	}, {
		name: "poetry.lock", files: generated("poetry", nil), packages: locked, interpreter: "3.11 from pins",
		check: checkLock,
	}, {
		name:     "stale uv.lock",
		files:    generated("uv", files{"pyproject.toml": "[project]\ndependencies = ['viewer>=2', 'zebra<3']"}),
		packages: locked + " zebra<3", interpreter: "3.11 from pins", warnings: []string{"uv.lock (viewer, zebra)"},
	}, {
		name: "uv workspace",
		files: files{"web/pyproject.toml": "[project]\nname = 'web'\ndependencies = ['core']\n" +
			"[tool.uv.sources]\ncore = {workspace = true}", "core/pyproject.toml": "[project]\nname = 'core'",
			"uv.lock": `version = 1
			package = [
			{name = "web", source = {virtual = "web"}, dependencies = [{name = "core"}]},
			{name = "core", source = {editable = "core"}, dependencies = [{name = "a"}]},
			{name = "a", version = "1", source = {registry = "https://pypi.org/simple"}, dependencies = [
				{name = "b"}, {name = "c"}]},
			{name = "b", version = "2", source = {git = "https://git.example/b?branch=main#abc123"}},
			{name = "c", version = "3", source = {registry = "https://lab.example/simple"}},
			{name = "other", version = "1", source = {registry = "https://pypi.org/simple"}}]`},
		main: "web/app.py", packages: "a==1 b@git+https://git.example/b@abc123 c==3",
		check: func(t *testing.T, plan environment.Plan) {
			assert.Equal(t, []string{"web", "core"}, plan.ImportPaths)
			assert.Equal(t, plan.Repositories[0].Name, named(t, plan, "c").Repository)
		},
	}, {
		name: "pyproject with sources",
		files: files{"requirements.txt": "z", "pyproject.toml": `[project]
			dependencies = ["a>=1", "torch", "c"]
			[dependency-groups]
			dev = ["pytest"]
			[tool.uv]
			constraint-dependencies = ["d<2"]
			index = [{name = "cpu", url = "https://lab.example/cpu", explicit = true}]
			[tool.uv.sources]
			torch = {index = "cpu"}
			c = {git = "https://git.example/c", tag = "v1", subdirectory = "py"}`},
		packages: "a>=1 c@git+https://git.example/c@v1#subdirectory=py (d<2) torch",
		warnings: []string{"requirements.txt: Not"},
		check: func(t *testing.T, plan environment.Plan) {
			assert.Equal(t, "cpu", named(t, plan, "torch").Repository)
			assert.Equal(t, environment.ExplicitIndex, plan.Repositories[0].Role)
		},
	}, {
		name: "Poetry's constraints",
		files: files{"pyproject.toml": `[tool.poetry.dependencies]
			python = "~3.10"
			a = "^1.2.3"
			b = "^0.2.3"
			c = "~1.2.3"
			d = "1.2.3"
			e = "*"
			f = ">= 1.0 < 2"
			g = "^3.0 || ^1.1"
			h = {version = "^0.0.3", extras = ["x"]}
			i = {version = "1", optional = true}`},
		packages:    "a>=1.2.3,<2 b>=0.2.3,<0.3 c>=1.2.3,<1.3 d==1.2.3 e f>=1.0,<2 g>=1.1,<4 h[x]>=0.0.3,<0.0.4",
		interpreter: "3.10 from pyproject.toml",
	}, {
		name: "inline metadata",
		files: files{"app.py": "#!/usr/bin/env python\n# /// script\n# requires-python = '>=3.13'\n#\n# dependencies " +
			"= [\n#   'polars==1.20.0',\n# ]\n# ///\nimport marimo, polars"},
		framework: "python:marimo", packages: "marimo! polars==1.20.0", interpreter: "3.13 from app.py",
	}}
}

var pythonVersionExamples = []example{
	{name: "old pin", files: files{"requirements.txt": "pandas==1.5.2"}, packages: "pandas==1.5.2",
		interpreter: "3.11 from pins"},
	{name: "upper bounds", files: files{"requirements.txt": "numpy<=1.23.0\npandas>=0.25,<2"},
		packages: "numpy<=1.23.0 pandas>=0.25,<2", interpreter: "3.10 from pins"},
	{name: "very old pin", files: files{"requirements.txt": "scikit_learn~=0.22.1"}, packages: "scikit-learn~=0.22.1",
		interpreter: "3.8 from pins"},
	{name: "new pin", files: files{"requirements.txt": "audioop-lts==0.2.1"}, packages: "audioop-lts==0.2.1",
		interpreter: "3.13 from pins"},
	{name: "named version before pins", files: files{"requirements.txt": "numpy==1.19.5", "runtime.txt": "python-3.12",
		".python-version": "# pyenv\n3.12.1\n3.9"}, packages: "numpy==1.19.5",
		interpreter: "3.12.1 from .python-version",
		warnings:    []string{"numpy have no binaries for Python 3.12"}},
	{name: "range in a version file", files: files{".python-version": ">=3.8, <3.12"},
		interpreter: "3.11 from .python-version"},
	{name: "virtual environment's name", files: files{".python-version": "my-env"},
		warnings: []string{"names no version"}},
}

var importExamples = []example{{
	name: "imports",
	files: files{
		"app.py": `"""import in_docstring"""
import os, numpy as np, helper  # import in_comment
from Bio.Seq import (Seq,
    other)
from lib import plots
from google.cloud import storage
import streamlit as st, \
    cv2
text = 'x; import in_string'
try: import PIL
except ImportError: pass
st.Page("views/one.py")
frame.to_excel("a.xlsx")`,
		"helper.py":     "def f():\n    from sklearn import svm",
		"lib/plots.py":  "from . import colors\nfrom .. import top",
		"lib/colors.py": "import seaborn", "top.py": "import scipy", "lib/unused.py": "import torch",
		"pages/yaml.py": "import yaml, lib.absent", "views/one.py": "import altair", "prepare.py": "import scanpy",
	},
	framework: "python:streamlit",
	packages: `altair? biopython? google-cloud-storage? numpy? opencv-python-headless? openpyxl? pillow? pyyaml?
		scikit-learn? scipy? seaborn? streamlit!`,
	check: func(t *testing.T, plan environment.Plan) {
		assert.Equal(t, []string{environment.FromCode}, plan.Sources)
	},
}, {
	name: "imports beside a declaration",
	files: files{"requirements.txt": "pandas\nopencv-python\npython-igraph", "tools/util.py": "import Bio",
		"app.py": "import sys; sys.path.append('tools')\nimport numpy, cv2, igraph, util"},
	packages: "biopython? opencv-python pandas python-igraph", warnings: []string{"requirements.txt (biopython)"},
}, {
	name: "notebooks",
	files: files{
		"a.ipynb": `{"cells": [{"cell_type": "code", "source": ["!echo it's\n", "import scanpy"]},
			{"cell_type": "markdown", "source": "import prose"},
			{"cell_type": "code", "source": "%%bash\nimport shell"}]}`,
		"r/b.ipynb": `{"metadata": {"kernelspec": {"language": "R"}},
			"cells": [{"cell_type": "code", "source": "library(limma)"}]}`,
		"broken.ipynb": "{",
	},
	framework: "python:jupyterlab", packages: "jupyterlab! scanpy? r:IRkernel! r:limma?",
	warnings: []string{"(broken.ipynb): These files were not searched"},
}, {
	name:      "Binder with R",
	files:     files{"binder/install.R": "install.packages('DT')", "binder/runtime.txt": "r-4.3"},
	framework: "python:jupyterlab", packages: "conda:r-base=4.3 jupyterlab! r:DT r:IRkernel!",
}, {
	name:  "Quarto with Python",
	files: files{"a.qmd": "```{python}\nimport seaborn\n```\n```python\nimport shown\n```\n"},
	main:  "a.qmd", framework: "conda:quarto r:shiny python:shiny", packages: "conda:quarto! seaborn? shiny!",
}}

func condaExamples() []example {
	return []example{{
		name: "environment.yml",
		files: files{"requirements.txt": "c", "app.py": "import torch, dash, matplotlib", "environment.yaml": `
channels: [conda-forge, defaults, "https://conda.anaconda.org/lab/"]
dependencies:
  - python=3.10
  - dash >= 2, <3
  - bioconda::samtools=1.20
  - pytorch==2.1.0
  - matplotlib-base 3.8.*
  - libblas=*=*mkl
  - pip:
      - a==1 # why
      - -r requirements.txt
`},
		main: "app.py", framework: "python:dash python:waitress", interpreter: "3.10 from environment.yaml",
		packages: `conda:dash>=2,<3 conda:libblas conda:matplotlib-base=3.8 conda:pytorch==2.1.0 conda:samtools=1.20
			a==1 c waitress!`,
		warnings: []string{"read as conda-forge"},
		check: func(t *testing.T, plan environment.Plan) {
			assert.Equal(t, []string{"lab"}, plan.Channels)
			assert.Equal(t, "bioconda", named(t, plan, "samtools").Repository)
			assert.Equal(t, "*mkl", named(t, plan, "libblas").Build)
		},
	}, {
		name: "Conda export from Windows",
		files: files{"environment.yml": "dependencies:\n- python=3.9.7=h6244533_1\n- numpy=1.21.2=py39hfca59bb_0\n" +
			"- vc=14.2=h21ff451_1\n- openssl=1.1.1l=h2bbff1b_0\nprefix: C:\\Users\\me\\env"},
		main: "app.py", packages: "conda:numpy==1.21.2", interpreter: "3.9.7 from environment.yml",
		warnings: []string{"(vc, openssl): Skipped", "build strings"},
		check:    func(t *testing.T, plan environment.Plan) { assert.Empty(t, named(t, plan, "numpy").Build) },
	}, {
		name:  "Conda export from Linux",
		files: files{"environment.yml": "dependencies:\n- openssl=3.4.0=h7b32b05_1\nprefix: /home/me/env"},
		main:  "app.py", packages: "conda:openssl==3.4.0",
		check: func(t *testing.T, plan environment.Plan) {
			assert.Equal(t, "h7b32b05_1", named(t, plan, "openssl").Build)
		},
	}, {
		name: "conda list",
		files: files{"requirements.txt": "# platform: osx-64\npython=3.11.5=hf27a42d_0\nscipy=1.11.3=py311_0\n" +
			"dash=2.14.0=pypi_0"},
		main: "app.py", packages: "conda:scipy==1.11.3 dash==2.14.0", interpreter: "3.11.5 from requirements.txt",
		warnings: []string{"build strings"},
	}, {
		name: "environment.yml for R",
		files: files{"environment.yml": "dependencies: [r-base=4.3, r-shiny, bioconductor-deseq2]", "install.R": "",
			"app.R": "library(DESeq2)"},
		main: "app.R", framework: "r:shiny", packages: "conda:bioconductor-deseq2 conda:r-shiny",
		interpreter: "4.3 from environment.yml", warnings: []string{"install.R: Not used"},
	}, {
		name:  "environment.yml with only tools for R",
		files: files{"environment.yml": "dependencies: [samtools, python=3.11]", "DESCRIPTION": "Imports: DT"},
		main:  "app.R", packages: "conda:python=3.11 conda:samtools DT",
	}}
}

func TestPlan_ExtrasInAnEggFragment(t *testing.T) {
	e := example{main: "app.py", packages: "b[x]@git+https://git.example/b#egg=b&subdirectory=py"}
	e.verify(t, files{"app.py": "", "requirements.txt": "git+https://git.example/b#egg=b[x]&subdirectory=py"})
}
