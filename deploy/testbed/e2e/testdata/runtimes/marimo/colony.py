import marimo

app = marimo.App()


@app.cell
def _():
    import marimo as mo

    button = mo.ui.run_button(label="Count")
    button
    return button, mo


@app.cell
def _(button, mo):
    mo.md(f"{6 * 7} mice" if button.value else "")
    return


if __name__ == "__main__":
    app.run()
