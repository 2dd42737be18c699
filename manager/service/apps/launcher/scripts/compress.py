import re, zlib

# The app compares the ETags that it has sent. If-Range keeps the suffix, because ranges are not compressed.
def for_app(name, value):
    return value.replace("-gzip\"", "\"") if name.lower() in ("if-match", "if-none-match") else value

# Returns the headers of the compressed response, or None. A stream has no length, and so is not compressed.
def gzip_headers(method, request, status, headers):
    header = {name.lower(): value for name, value in headers}.get
    kind, length = header("content-type", "").split(";")[0], header("content-length", "")
    # BREACH needs a secret in a response to a request from another site.
    safe = re.search("(javascript|css)$", kind) or request("sec-fetch-site") not in ("cross-site", "same-site")
    if (safe and method != "HEAD" and status == 200 and length.isdigit() and 1024 <= int(length) <= 32 << 20
            and re.search("^text/(?!event-stream)|(javascript|json|xml|wasm)$", kind)
            and re.search(r"\bgzip(?!\s*;\s*q=0(?![.]0*[1-9]))", request("accept-encoding") or "")
            and not header("content-encoding") and "no-transform" not in header("cache-control", "")):
        return [(name, re.sub("\"$", "-gzip\"", value) if name.lower() == "etag" else value) for name, value in headers
                if name.lower() not in ("content-length", "accept-ranges")
                ] + [("content-encoding", "gzip"), ("vary", "Accept-Encoding")]

def gzip_writer():
    stream = zlib.compressobj(4, wbits=31)
    return lambda data, last: stream.compress(data) + stream.flush(zlib.Z_FINISH if last else zlib.Z_SYNC_FLUSH)

# A new process would lose the compression.
def execute(*arguments):
    import runpy
    sys.argv, sys.path[:1] = list(map(str, arguments)), [os.getcwd(), *first]
    runpy.run_module(arguments[0], run_name="__main__", alter_sys=True)
