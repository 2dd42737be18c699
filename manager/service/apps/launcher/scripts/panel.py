import panel

# Kiosc has checked the origin of a WebSocket.
def serve(panels, *_, serve=panel.serve, **options):
    options.update(address="0.0.0.0", port=int(port), prefix=root_path, websocket_origin="*", show=False,
                   threaded=False, start=True)
    serve(panels, **options)
    sys.exit()

code = main.read_text(errors="replace")
if ".servable(" not in code and ".serve(" in code:
    panel.serve = serve
    load(as_script=True)
serve({"/": str(main)})
