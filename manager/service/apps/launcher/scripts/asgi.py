def compressed(app):
    async def call(scope, receive, send):
        if scope["type"] != "http":
            return await app(scope, receive, send)
        decode = lambda pairs: [(name.decode("latin1"), value.decode("latin1")) for name, value in pairs]
        encode = lambda pairs: [(name.encode("latin1"), value.encode("latin1")) for name, value in pairs]
        request, write = [(name, for_app(name, value)) for name, value in decode(scope["headers"])], None
        async def send_compressed(message):
            nonlocal write
            if message["type"] == "http.response.start":
                headers = decode(message.get("headers", []))
                if headers := gzip_headers(scope["method"], dict(request).get, message["status"], headers):
                    message, write = {**message, "headers": encode(headers)}, gzip_writer()
            elif write:
                message = {**message, "body": write(message.get("body", b""), not message.get("more_body"))}
            await send(message)
        scope["headers"] = encode(request)
        await app(scope, receive, send_compressed)
    return call

def load_compressed(config):
    load_config(config)
    config.loaded_app = compressed(config.loaded_app)

try:
    import uvicorn
    load_config, uvicorn.Config.load = uvicorn.Config.load, load_compressed
except ImportError:  # older versions of Streamlit do not use it
    pass
