// Package compress compresses responses of the web UI and the REST API. Streams and content that is already compressed
// pass unchanged, and responses of apps never reach it.
//
// Invariant: a response that another site may have requested is never compressed, because its length could reveal
// secrets in it (the BREACH attack).
package compress

import (
	"strconv"
	"strings"
	"sync"

	"github.com/gofiber/fiber/v2"
	"github.com/klauspost/compress/zstd"
	"github.com/valyala/fasthttp"
)

// The forms, as headers name them.
const (
	Zstd   = "zstd"
	Brotli = "br"
	Gzip   = "gzip"
)

// worth is from how many bytes on an answer is compressed: below, it fits into one packet in any case.
const worth = 1 << 10

// Answers compresses what the handlers after it answer.
func Answers(c *fiber.Ctx) error {
	if err := c.Next(); err != nil {
		return err
	}
	answer := c.Response()
	if answer.IsBodyStream() || len(answer.Body()) < worth || len(answer.Header.ContentEncoding()) > 0 ||
		answer.StatusCode() == fiber.StatusPartialContent || !isText(string(answer.Header.ContentType())) {
		return nil
	}
	c.Vary(fiber.HeaderAcceptEncoding)
	form := Choose(c.Get(fiber.HeaderAcceptEncoding), Zstd, Brotli, Gzip)
	if form == "" || isCaused(c) {
		return nil
	}
	c.Set(fiber.HeaderContentEncoding, form)
	answer.SetBodyRaw(pack(form, answer.Body()))
	return nil
}

// encoder is for any number of callers at once.
var encoder = sync.OnceValue(func() *zstd.Encoder {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithLowerEncoderMem(true))
	if err != nil {
		panic(err) // the options are wrong
	}
	return e
})

// pack costs less time than the handlers do: the levels are low.
func pack(form string, body []byte) []byte {
	switch form {
	case Zstd:
		return encoder().EncodeAll(body, nil)
	case Brotli:
		return fasthttp.AppendBrotliBytesLevel(nil, body, fasthttp.CompressBrotliBestSpeed)
	}
	return fasthttp.AppendGzipBytesLevel(nil, body, fasthttp.CompressBestSpeed)
}

// isText tells whether a type is one that gets shorter.
func isText(kind string) bool {
	kind, _, _ = strings.Cut(kind, ";")
	return strings.HasPrefix(kind, "text/") || strings.HasSuffix(kind, "json") || strings.HasSuffix(kind, "xml") ||
		strings.HasSuffix(kind, "javascript")
}

// isCaused tells whether a page of another site may have made a browser send the request. Browsers say so over TLS;
// without it, others read the answer as it is. Clients that show no cookie are none of a visitor's browsers.
func isCaused(c *fiber.Ctx) bool {
	switch c.Get("Sec-Fetch-Site") {
	case "same-origin", "none":
		return false
	case "":
		return c.Get(fiber.HeaderXForwardedProto) == "https" && c.Get(fiber.HeaderCookie) != ""
	}
	return true
}

// Choose returns the first of the forms that an Accept-Encoding header takes; empty for none.
func Choose(accept string, forms ...string) string {
	taken := make(map[string]bool)
	for part := range strings.SplitSeq(strings.ToLower(accept), ",") {
		name, parameter, _ := strings.Cut(part, ";")
		_, quality, _ := strings.Cut(parameter, "q=")
		q, err := strconv.ParseFloat(strings.TrimSpace(quality), 64)
		taken[strings.TrimSpace(name)] = err != nil || q > 0
	}
	for _, form := range forms {
		if takes, named := taken[form]; takes || !named && taken["*"] {
			return form
		}
	}
	return ""
}
