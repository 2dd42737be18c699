import tornado.web

# The setting compress_response of Tornado would also compress ranges, and keep the ETag.
class Compression(tornado.web.OutputTransform):
    def __init__(self, request):
        self.request, self.write = request, None
        for name in {"If-Match", "If-None-Match"} & set(request.headers):
            request.headers[name] = for_app(name, request.headers[name])

    def transform_first_chunk(self, status, headers, chunk, last):
        if pairs := gzip_headers(self.request.method, self.request.headers.get, status, list(headers.get_all())):
            headers, self.write = type(headers)(), gzip_writer()
            for pair in pairs:
                headers.add(*pair)
        return status, headers, self.transform_chunk(chunk, last)

    def transform_chunk(self, chunk, last):
        return self.write(chunk, last) if self.write else chunk

def create_compressed(self, *arguments, create=tornado.web.Application.__init__, **options):
    create(self, *arguments, **options)
    self.add_transform(Compression)

tornado.web.Application.__init__ = create_compressed
