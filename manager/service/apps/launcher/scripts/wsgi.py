def serve(app, *_, **__):
    def behind_proxy(environ, respond):
        environ["SCRIPT_NAME"] = root_path
        environ["wsgi.url_scheme"] = environ.get("HTTP_X_FORWARDED_PROTO", "http")
        return app(environ, respond)
    # waitress has no WebSockets.
    if importlib.util.find_spec("waitress") and not {"simple_websocket", "flask_socketio"} & set(sys.modules):
        import waitress
        waitress.serve(behind_proxy, port=int(port), threads=8, clear_untrusted_proxy_headers=False)
    else:
        from werkzeug.serving import run_simple
        run_simple("0.0.0.0", int(port), behind_proxy, threaded=True)
    sys.exit()

def prefix_dash(keep_path):
    import dash, functools
    create = dash.Dash.__init__
    @functools.wraps(create)
    def create_with_prefix(self, *arguments, url_base_pathname=None, routes_pathname_prefix=None, **options):
        path = keep_path and (url_base_pathname or routes_pathname_prefix) or "/"
        if url_base_pathname or routes_pathname_prefix or keep_path or "requests_pathname_prefix" in options:
            options.update(routes_pathname_prefix=path, requests_pathname_prefix=root_path + path)
        create(self, *arguments, **options)
    dash.Dash.__init__ = create_with_prefix
