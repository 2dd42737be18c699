package derive_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"kiosc/cluster/environment"
)

func rExamples() []example {
	examples := slices.Concat(rLockExamples(), rDeclarationExamples, rCodeExamples)
	for i, e := range examples {
		if e.main == "" {
			examples[i].main = "app.R"
		}
	}
	return examples
}

func rLockExamples() []example {
	return []example{{
		name:      "renv.lock",
		files:     generated("renv", files{"app.R": "library(R6); library(MASS); library(DT)"}),
		framework: "r:shiny", packages: "MASS? R6==2.6.1 renv==1.2.0 shiny!", interpreter: "4.4.3 from renv.lock",
		warnings: []string{"renv.lock (DT): The code uses"},
		check: func(t *testing.T, plan environment.Plan) {
			assert.Empty(t, plan.Repositories)
			assert.Equal(t, "CRAN", named(t, plan, "R6").Repository)
		},
	}, {
		name: "sources in renv.lock",
		files: files{"renv/cellar/mine_0.1.tar.gz": "x", "renv.lock": `{
			"R": {"Repositories": [{"Name": "posit", "URL": "https://p3m.dev/cran/__linux__/jammy/2024-01-01"},
				{"Name": "BioCsoft", "URL": "https://bioconductor.org/packages/3.18/bioc"},
				{"Name": "lab", "URL": "https://lab.example/cran"}]},
			"Bioconductor": {"Version": "3.18"},
			"Packages": {
			"aa": {"Version": "1.0-1", "Source": "Repository", "Repository": "posit", "RemoteType": "standard"},
			"bb": {"Version": "2", "Source": "Repository", "Repository": "lab"},
			"cc": {"Version": "3", "Source": "Bioconductor", "Requirements": ["aa"]},
			"dd": {"Version": "4", "Source": "GitHub", "RemoteType": "github", "RemoteUsername": "u", "RemoteRepo": "d",
				"RemoteSha": "abc"},
			"ee": {"Version": "5", "Source": "git", "RemoteType": "git2r", "RemoteUrl": "https://git.example/e.git"},
			"ff": {"Version": "6", "Source": "URL", "RemoteType": "url", "RemoteUrl":
			"https://lab.example/ff_6.tar.gz"},
			"gg": {"Version": "7", "Source": "Repository", "Repository": "https://u.r-universe.dev", "RemoteSha":
			"abc"},
			"mine": {"Version": "0.1", "Source": "Cellar"}}}`},
		packages: `aa==1.0-1 bb==2 cc==3 dd==4 ee==5 ff==6@https://lab.example/ff_6.tar.gz gg==7
			mine==0.1@renv/cellar/mine_0.1.tar.gz`,
		interpreter: "4.3 from renv.lock",
		check: func(t *testing.T, plan environment.Plan) {
			assert.Equal(t, "3.18", plan.Bioconductor)
			assert.Len(t, plan.Repositories, 2)
			for name, repository := range map[string]string{"aa": "CRAN", "bb": "lab", "cc": "Bioconductor",
				"gg": plan.Repositories[1].Name} {
				assert.Equal(t, repository, named(t, plan, name).Repository)
			}
			assert.Equal(t, map[string]string{"RemoteType": "github", "RemoteHost": "api.github.com",
				"RemoteUsername": "u",
				"RemoteRepo":     "d", "RemoteSha": "abc"}, named(t, plan, "dd").Remote)
			assert.Equal(t, "git", named(t, plan, "ee").Remote["RemoteType"])
		},
	}, {
		name: "manifest for R",
		files: files{"manifest.json": `{"platform": "4.3.2", "metadata": {"appmode": "shiny"}, "packages": {
			"DT": {"Source": "CRAN", "Repository": "https://mirror.example/r", "description": {"Version": "0.33"}},
			"limma": {"Source": "Bioconductor", "Repository": "https://bioconductor.org/packages/3.18/bioc",
				"description": {"Version": "3.58.1"}},
			"mine": {"Source": "github", "Repository": null,
				"description": {"Version": "1", "GithubUsername": "u", "GithubRepo": "r", "GithubSHA1": "abc"}}}}`},
		packages: "DT==0.33 limma==3.58.1 mine==1", interpreter: "4.3.2 from manifest.json",
		check: func(t *testing.T, plan environment.Plan) {
			assert.Equal(t, "3.18", plan.Bioconductor)
			assert.Empty(t, plan.Repositories)
			assert.Equal(t, "abc", named(t, plan, "mine").Remote["RemoteSha"])
		},
	}}
}

var rDeclarationExamples = []example{{
	name: "golem",
	files: files{"app.R": "myapp::run_app()", "R/ui.R": "shinyjs::hide()", "dev/run.R": "devtools::document()",
		"DESCRIPTION": "Package: myapp\nDepends: R (>= 4.5.0), methods\nImports:\n    golem (>= 0.4),\n    " +
			"SeuratDisk,\n" +
			"\tshiny (== 1.9.1),\nLinkingTo: Rcpp\nSuggests: extra\nbiocViews:\nRemotes: lab/seurat-disk@v1, " +
			"lab/extra\n"},
	framework: "r:shiny", packages: "Rcpp SeuratDisk golem>=0.4 pkgload! shiny==1.9.1 shinyjs?",
	interpreter: "4.5 from DESCRIPTION", warnings: []string{"DESCRIPTION (shinyjs)"},
	check: func(t *testing.T, plan environment.Plan) {
		r := named(t, plan, "SeuratDisk")
		assert.Equal(t, "v1", r.Remote["RemoteRef"])
		assert.False(t, r.Unnamed)
	},
}, {
	name: "manifest of a publishing client",
	files: files{"renv.lock": `{"R": {"Version": "4.1.0"}, "Packages": {"DT": {"Version": "0.20"}}}`,
		"manifest.json": `{"kiosc_published": true, "platform": "4.3.2", "metadata": {"appmode": "shiny"},
		"packages": {"DT": {"Source": "CRAN", "description": {"Version": "0.33"}}}}`},
	packages: "DT==0.33", interpreter: "4.3.2 from manifest.json",
}, {
	name: "outdated manifest",
	files: files{"app.R": "library(DT)", "manifest.json": `{"platform": "3.5.0", "metadata": {"appmode": "shiny"},
		"packages": {"DT": {"Source": "CRAN", "description": {"Version": "0.4"}}}}`},
	packages: "DT?", warnings: []string{"manifest.json: Not used, because it is for R 3.5.0"},
}, {
	name: "showcase",
	files: files{"DESCRIPTION": "Title: Demo\nDisplayMode: Showcase", "manifest.json": `{"icons": []}`,
		"app.R": "DT::x"},
	packages: "DT?",
}, {
	name: "install.R",
	files: files{"runtime.txt": "r-4.3-2024-01-01", "app.R": "library(Seurat)", "install.R": `# install.packages("no")
options(repos = c(CRAN = "https://cran.uni.example/"))
first <- c("aa",
           'bb') # more
wanted = c(first, "cc")
absent <- wanted[!(wanted %in% installed.packages()[, "Package"])]
if (length(absent)) install.packages(absent, lib = "lib", repos = "https://lab.example/r")
for (p in c("dd")) {
  utils::install.packages(p)
}
for (p in c("red", "blue")) print(p)
need <- function(x) BiocManager::install(x, version = "3.18")
need("limma")
lapply(list("ee"), install.packages)
remotes::install_version("ff", "1.2-3")
devtools::install_github("lab/seurat", ref = "v5")
pak::pkg_install(c("gg@2.0", "bioc::hh", "url::https://lab.example/ii_1.tar.gz"))
install.packages(readLines("list.txt"))`},
	packages:    "Seurat aa bb cc dd ee ff==1.2-3 gg==2.0 hh ii@https://lab.example/ii_1.tar.gz limma",
	interpreter: "4.3 from runtime.txt", warnings: []string{"install.R, line 18: Kiosc does not run", "snapshot date"},
	check: func(t *testing.T, plan environment.Plan) {
		assert.Equal(t, "v5", named(t, plan, "Seurat").Remote["RemoteRef"])
		assert.Len(t, plan.Repositories, 1)
	},
}, {
	name: "rhino",
	files: files{"rhino.yml": "", "dependencies.R": "library(rhino)\nlibrary(reactable)", "app.R": "rhino::app()",
		"app/main.R": "box::use(\n  shiny[tags, div],\n  d = dplyr,\n  app/view/table,\n  ./local,\n)"},
	framework: "r:shiny", packages: "dplyr? reactable rhino shiny!", warnings: []string{"dependencies.R (dplyr)"},
}}

var rCodeExamples = []example{{
	name: "library calls",
	files: files{
		"app.R": `library(aa); require("bb", quietly = TRUE) # library(comment)
text <- "library(string) \" no::no"; raw <- r"(library("raw"))"
suppressMessages(library(package = cc))
if (requireNamespace("dd")) ee:::f(stats::sd(x), object$library(field))
pacman::p_load(ff, "gg")
pkgs <- c("hh", "ii")
invisible(lapply(pkgs, library, character.only = TRUE))
sapply(c("jj"), function(x) { library(x, character.only = TRUE) })
sapply(c("red"), function(x) print(x))
library(unknown, character.only = TRUE)
BiocManager::install("kk"); remotes::install_github("lab/ll")
geom_hex()
source(file.path("modules", "plot.R"))`,
		"modules/plot.R": "library(mm)", "R/auto.R": "nn::f()", "global.R": "library(oo)",
		"prepare.R":   "library(Seurat)",
		"R/tests/a.R": "library(testthat)",
	},
	packages: "aa? bb? cc? dd? ee? ff? gg? hexbin? hh? ii? jj? kk? mm? nn? oo? pacman?",
	warnings: []string{"app.R (ll): The code installs"},
}, {
	name: "computed sources",
	files: files{"app.R": `for (f in list.files("parts", "*.R")) source(f)`, "parts/a.R": "library(aa)",
		"tests/a.R": "library(testthat)", "renv/activate.R": "library(no)"},
	packages: "aa?",
}, {
	name: "R Markdown",
	files: files{"b.Rmd": "```{r}\nlibrary(cc)\n```", "a.qmd": "---\noutput:\n  flexdashboard::flex_dashboard\n---\n" +
		"It's library(prose) and `r bb::f()`.\n```{r setup}\nlibrary(aa)\n```\n```{r, eval=FALSE}\nlibrary(no)\n```\n" +
		"```{r}\n#| eval: false\nlibrary(no)\n```\n```{r child='b.Rmd'}\n```\n"},
	main: "a.qmd", framework: "conda:quarto r:shiny python:shiny",
	packages: "conda:quarto! aa? bb? cc? flexdashboard? shiny!",
}}
