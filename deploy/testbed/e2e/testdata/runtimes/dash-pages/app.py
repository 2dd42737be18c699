import dash
from dash import dcc, html

app = dash.Dash(__name__, use_pages=True, pages_folder="")
dash.register_page("home", path="/", layout=dcc.Link(html.Button("Count"), href="/count"))
dash.register_page("count", path="/count", layout=html.P("42 mice"))
app.layout = dash.page_container
