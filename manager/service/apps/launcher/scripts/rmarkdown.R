main <- Sys.getenv("MAIN_FILE")
if (getwd() == "/") {
  main <- tempfile(fileext = ".Rmd")
  writeLines(c("---", "runtime: shiny", "---", "This app has no code yet. Deploy a folder to it."), main)
}
setwd(dirname(main))
rmarkdown::run(basename(main), auto_reload = FALSE,
  shiny_args = list(host = "0.0.0.0", port = as.integer(Sys.getenv("CONTAINER_PORT"))))
