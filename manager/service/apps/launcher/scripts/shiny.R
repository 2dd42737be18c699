options(shiny.host = "0.0.0.0", shiny.port = as.integer(Sys.getenv("CONTAINER_PORT")))
main <- Sys.getenv("MAIN_FILE")
if (getwd() == "/") main <- system.file("examples", "01_hello", "app.R", package = "shiny")

# An app can be part of a package, as with golem. Install that, unless the app loads it itself.
root <- sub("(^|/)(R|inst)/.*|(^|/)[^/]*$", "", main)
root <- normalizePath(if (nzchar(root)) root else ".")
in_package <- all(file.exists(file.path(root, c("DESCRIPTION", "NAMESPACE"))))
package <- if (in_package) read.dcf(file.path(root, "DESCRIPTION"), "Package")[1]
is_function <- in_package && basename(dirname(main)) == "R"
code <- sub("#.*", "", readLines(main, warn = FALSE), useBytes = TRUE)
mentions <- function(text) any(grepl(text, code, fixed = TRUE, useBytes = TRUE))
if (is_function || in_package && mentions(package) && !mentions("load_all(")) {
  .libPaths(c(tempdir(), .libPaths()))
  # A built environment disables install.packages().
  status <- tools::Rcmd(c("INSTALL --no-byte-compile --no-docs --no-test-load -l", shQuote(c(tempdir(), root))),
    env = paste0("R_LIBS=", shQuote(paste(.libPaths(), collapse = ":"))))
  if (status != 0) stop("The package ", package, " cannot be installed. Correct the error above.", call. = FALSE)
}

app <- if (is_function) {
  setwd(root)
  options(golem.app.prod = TRUE)
  library(package, character.only = TRUE)
  starts <- function(f) is.function(f) && "shinyApp" %in% all.names(body(f))
  functions <- as.list(asNamespace(package))
  c(functions$run_app, Filter(starts, functions))[[1]]()
} else if (grepl("^(app|server|ui)[.]r$", tolower(basename(main)))) {
  dirname(main) # Shiny loads global.R and the folder R only if it is given a directory
} else {
  main
}
shiny::runApp(app)
