def call_compressed(app, environ, respond):
    key = lambda name: "HTTP_" + name.upper().replace("-", "_")
    environ.update({key(n): for_app(n, environ[key(n)]) for n in ("if-match", "if-none-match") if key(n) in environ})
    method, request = environ["REQUEST_METHOD"], lambda name: environ.get(key(name))
    held, written, body = [], [], None
    def start(status, headers, *error):
        changed = body is None and gzip_headers(method, request, int(status[:3]), headers)
        held[:] = [status, changed, *error] if changed else []
        return written.append if held else respond(status, headers, *error)
    body = app(environ, start)
    if not held:
        return body
    try:
        data = gzip_writer()(b"".join([*written, *body]), True)  # in one piece, or waitress closes the connection
    finally:
        getattr(body, "close", bool)()
    held[1].append(("content-length", str(len(data))))
    respond(*held)
    return [data]

def serve(app, *_, **__):
    def behind_proxy(environ, respond):
        environ["SCRIPT_NAME"] = root_path
        environ["wsgi.url_scheme"] = environ.get("HTTP_X_FORWARDED_PROTO", "http")
        return call_compressed(app, environ, respond)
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
