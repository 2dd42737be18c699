package apps

import (
	"strings"

	"kiosc/cluster/environment"
	"kiosc/cluster/oci"
)

// The install commands of the built-in runtimes. Each ends with the lock file, so it is skipped if the folder has none;
// see spec.Spec.NeedsLockFile. Changing one makes new deployments install their dependencies again.
const (
	// PipInstallCommand accepts further package names at its end. Unlike --target, --user skips the packages that the
	// image has.
	PipInstallCommand = pipVariables + " " + pipInstall + ` -r "$KIOSC_LOCK_FILE"`

	pipVariables = `PYTHONUSERBASE=/kiosc-deps PIP_BREAK_SYSTEM_PACKAGES=1 PIP_ROOT_USER_ACTION=ignore`
	pipInstall   = `python3 -m pip install --user --no-cache-dir --no-input --disable-pip-version-check ` +
		`--no-warn-script-location --progress-bar off`

	// RenvInstallCommand first installs renv into a temporary library if the image lacks it. Without renv's cache, the
	// result has copies instead of links. renv records the mirror's URL in each package, so its credentials are removed.
	//
	// The CRAN mirror is read from renv's variable, because the rocker images set CRAN themselves. renv would replace
	// all repositories with it, so the command lists the others that the lock file's packages name. No setting stops
	// renv 1.2 from asking a public service about archived versions.
	RenvInstallCommand = `RENV_PATHS_ROOT=/tmp/renv RENV_CONFIG_CACHE_ENABLED=FALSE Rscript -e '
mirror <- Sys.getenv("RENV_CONFIG_REPOS_OVERRIDE")
bioc <- sub("/+$", "", Sys.getenv("KIOSC_BIOCONDUCTOR_URL"))
if (!requireNamespace("renv", quietly = TRUE)) {
  install.packages("renv", tempdir(), if (nzchar(mirror)) mirror else getOption("repos"),
    INSTALL_opts = c("--no-byte-compile", "--no-docs", "--no-test-load"))
  invisible(loadNamespace("renv", tempdir()))
}
lock <- renv:::renv_lockfile_read(commandArgs(TRUE))
repos <- unlist(lock$R$Repositories)
if (nzchar(mirror)) {
  used <- unlist(lapply(lock$Packages, function(record) record[["Repository"]]))
  cran <- toupper(names(repos)) == "CRAN" |
    grepl("//((cran|cloud)[.]|p3m[.]dev/cran|packagemanager[.](posit[.]co|rstudio[.]com)/(cran|all))", repos)
  repos <- c(CRAN = mirror, repos[!cran & (names(repos) %in% used | repos %in% used)])
  options(repos = repos)
  lookup <- "renv_graph_description_crandb"
  if (exists(lookup, asNamespace("renv"))) assignInNamespace(lookup, function(...) stop("offline"), "renv")
}
if (nzchar(bioc)) {
  repos[] <- sub("^https?://(www[.])?bioconductor[.]org", bioc, repos)
  options(BioC_mirror = bioc, BIOCONDUCTOR_CONFIG_FILE = paste0(bioc, "/config.yaml"))
  parts <- c(BioCsoft = "bioc", BioCann = "data/annotation", BioCexp = "data/experiment", BioCworkflows = "workflows")
  for (release in lock$Bioconductor$Version)
    options(renv.bioconductor.repos = sapply(parts, function(part) file.path(bioc, "packages", release, part)))
}
renv::restore(lockfile = commandArgs(TRUE), library = c("/kiosc-deps", .libPaths()), exclude = "renv", prompt = FALSE,
  repos = if (length(repos)) repos)
redact <- function(text) gsub("://[^/@ ]+@", "://", text, useBytes = TRUE)
for (file in Sys.glob("/kiosc-deps/*/DESCRIPTION")) writeLines(redact(readLines(file)), file, useBytes = TRUE)
for (file in Sys.glob("/kiosc-deps/*/Meta/package.rds")) {
  meta <- readRDS(file)
  urls <- startsWith(names(meta$DESCRIPTION), "Remote")
  meta$DESCRIPTION[urls] <- redact(meta$DESCRIPTION[urls])
  saveRDS(meta, file)
}
' "$KIOSC_LOCK_FILE"`
)

// The variables with which an app finds the installed packages, as members of a JSON object.
const (
	PipEnvironment = `"PYTHONUSERBASE":"/kiosc-deps"`
	// RenvEnvironment also keeps the folder's .Rprofile from activating renv, which would hide the packages.
	RenvEnvironment = `"RENV_ACTIVATE_PROJECT":"FALSE","RENV_CONFIG_AUTOLOADER_ENABLED":"FALSE","R_LIBS":"/kiosc-deps"`
)

// pipInstallWith returns a command that installs the lock file and a framework. If one requirement has a hash, pip
// wants one for each, so the framework gets a second call that keeps the installed versions.
func pipInstallWith(packages string) string {
	return `export ` + pipVariables + `
pip_install() { ` + pipInstall + ` "$@"; }
if grep -q -e --hash "$KIOSC_LOCK_FILE"; then
  pip_install -r "$KIOSC_LOCK_FILE" &&
    python3 -m pip list --user --format freeze --disable-pip-version-check | pip_install -c /dev/stdin ` + packages + `
else
  pip_install -r "$KIOSC_LOCK_FILE" ` + packages + `
fi`
}

// releasedRenvCommand is the digest of the RenvInstallCommand that release a3110a68 stored in containers.
const releasedRenvCommand = "sha256:24a78eff86ac500a377f213f19bdd4e1139b168db25512e21c136b4f09edca2b"

// IsFormerInstallCommand reports whether an earlier release had the command in the runtime of a framework.
func IsFormerInstallCommand(command string, f environment.Framework) bool {
	return command == PipInstallCommand+" "+strings.ReplaceAll(strings.Join(f, " "), "python:", "") ||
		oci.BlobOf([]byte(command)).Digest == releasedRenvCommand
}
