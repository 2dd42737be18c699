import dash

def serve_dash(app, *_, **__):
    serve(getattr(app, "server", app))

# Dash Pages cannot open a path without the prefix. Other apps may compare the path themselves, so theirs stay.
def describe_with_prefix(component):
    description = describe_component(component)
    link = description["props"].get("href")
    if getattr(dash, "page_registry", None) and isinstance(link, str) and re.match("/(?!/|containers/)", link):
        description["props"]["href"] = root_path + link
    return description

try:
    describe_component = dash.development.base_component.Component.to_plotly_json
    dash.development.base_component.Component.to_plotly_json = describe_with_prefix
except AttributeError:  # Dash may move this internal class
    pass
dash.Dash.run = dash.Dash.run_server = serve_dash  # for scripts that start the server themselves
prefix_dash(keep_path=False)
app = find(dash.Dash, load())
if not getattr(app, "layout", True):  # it may be set only if the file runs as a script
    app = None
serve_dash(app or find(dash.Dash, load(as_script=True)) or fail("Dash"))
