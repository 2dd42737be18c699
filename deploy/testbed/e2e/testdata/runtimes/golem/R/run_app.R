run_app <- function(unit = "mice") {
  ui <- fluidPage(actionButton("count", "Count"), textOutput("result"))
  server <- function(input, output) {
    size <- readLines(system.file("mice.txt", package = "colony"))
    output$result <- renderText(if (input$count > 0) paste(size, golem::get_golem_options("unit")))
  }
  golem::with_golem_options(shinyApp(ui, server), golem_opts = list(unit = unit))
}
