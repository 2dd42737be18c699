# Apps written for a desktop call stopApp() when their user leaves. Here that must end only the session.
utils::assignInNamespace("stopApp", ns = "shiny", function(...) {
  session <- shiny::getDefaultReactiveDomain()
  if (!is.null(session) && !session$isClosed()) session$close()
  invisible()
})
