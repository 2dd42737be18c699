from dash import Dash, Input, Output, html

import colony

if __name__ == "__main__":
    board = Dash(__name__)
    board.layout = html.Div([html.Button("Count", id="count"), html.P(id="result")])
    board.callback(Output("result", "children"), Input("count", "n_clicks"))(lambda n: n and colony.describe())
    board.run(debug=True, port=9999)
