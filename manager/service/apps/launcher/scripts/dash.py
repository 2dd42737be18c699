import dash

def serve_dash(app, *_, **__):
    serve(getattr(app, "server", app))

dash.Dash.run = dash.Dash.run_server = serve_dash  # for scripts that start the server themselves
prefix_dash(keep_path=False)
app = find(dash.Dash, load())
if not getattr(app, "layout", True):  # it may be set only if the file runs as a script
    app = None
serve_dash(app or find(dash.Dash, load(as_script=True)) or fail("Dash"))
