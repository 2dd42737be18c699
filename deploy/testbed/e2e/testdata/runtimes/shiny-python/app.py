from shiny.express import input, render, ui

ui.input_action_button("count", "Count")


@render.text
def result():
    return f"{6 * 7} mice" if input.count() else ""
