main <- Sys.getenv("MAIN_FILE")
if (getwd() == "/") main <- system.file("plumber", "10-welcome", "plumber.R", package = "plumber")
setwd(dirname(main))

# This also applies to scripts that start the server themselves.
plumber::Plumber$set("public", "listen", plumber::Plumber$public_methods$run)
plumber::Plumber$set("public", "run", overwrite = TRUE, function(...) {
  paths <- vapply(unlist(self$endpoints), function(endpoint) endpoint$path, "")
  if (!"/" %in% c(paths, names(self$mounts))) self$handle("GET", "/", function(res) {
    res$status <- 302
    res$setHeader("Location", "__docs__/")
    res
  })
  self$listen(host = "0.0.0.0", port = as.integer(Sys.getenv("CONTAINER_PORT")), docs = TRUE)
})
api <- if (tolower(basename(main)) == "entrypoint.r") plumber::plumb(dir = ".") else plumber::plumb(basename(main))
api$run()
