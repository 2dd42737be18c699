from dash import Dash, Input, Output, html
from flask import Flask, redirect, request

site = Flask(__name__)
site.add_url_rule("/", "start", lambda: redirect(request.script_root + "/plots/"))
plots = Dash(__name__, server=site, url_base_pathname="/plots/")
plots.layout = html.Div([html.Button("Count", id="count"), html.P(id="result")])
plots.callback(Output("result", "children"), Input("count", "n_clicks"))(lambda n: n and f"{6 * 7} mice")
site.run(port=5000)
