import panel as pn

button = pn.widgets.Button(name="Count")
pn.Column(button, pn.bind(lambda clicks: f"{6 * 7} mice" if clicks else "", button.param.clicks)).servable()
