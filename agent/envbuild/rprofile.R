# Kiosc's R profile. An environment is complete and read-only, so an app's own package management must not run.
local({
  replace <- function(package, name, value) {
    places <- list(asNamespace(package))
    if (paste0("package:", package) %in% search()) places <- c(places, as.environment(paste0("package:", package)))
    for (place in places) if (exists(name, place, inherits = FALSE)) {
      unlockBinding(name, place)
      assign(name, value, place)
      lockBinding(name, place)
    }
  }
  skip <- function(package, name) {
    force(name)
    setHook(packageEvent(package, "onLoad"), function(...) replace(package, name, function(...) {
      message("Kiosc skipped ", package, "::", name, "(). To add a package, declare it in a dependency file, ",
        "and deploy again.")
      invisible(NULL)
    }))
  }
  installers <- list(
    utils = c("install.packages", "update.packages"),
    BiocManager = "install",
    remotes = c("install_github", "install_gitlab", "install_bitbucket", "install_git", "install_cran",
      "install_version", "install_bioc", "install_url", "install_local", "install_deps"),
    pak = c("pak", "pkg_install"),
    renv = c("activate", "load", "restore", "install")
  )
  installers$devtools <- installers$remotes
  for (each in names(installers)) for (name in installers[[each]]) local({
    package <- each
    skip(package, name)
  })

  # The folder's profile still applies, without the lines that switch to a project library.
  profile <- Filter(file.exists, c(".Rprofile", "~/.Rprofile"))
  if (length(profile)) {
    ignore <- function(call) {
      if (!is.call(call)) return(call)
      text <- paste(deparse(call), collapse = "")
      if (grepl("^(base::)?(sys[.])?source[(].*(renv.*activate|packrat.*init)[.]R", text)) return(quote(invisible()))
      for (i in seq_along(call)) if (is.call(call[[i]])) call[[i]] <- ignore(call[[i]])
      call
    }
    for (call in parse(profile[[1]], keep.source = FALSE)) eval(ignore(call), globalenv())
  }
})
