package compress_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gofiber/fiber/v2"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"kiosc/manager/web/compress"
)

var long = strings.Repeat("A long page of Kiosc's. ", 100)

func site() *fiber.App {
	app := fiber.New()
	app.Use(compress.Answers)
	app.Get("/page", func(c *fiber.Ctx) error { return c.Type("html", "utf-8").SendString(long) })
	app.Get("/json", func(c *fiber.Ctx) error { return c.JSON(long) })
	app.Get("/short", func(c *fiber.Ctx) error { return c.SendString("ok") })
	app.Get("/picture", func(c *fiber.Ctx) error { return c.Type("png").SendString(long) })
	app.Get("/packed", func(c *fiber.Ctx) error {
		c.Set("Content-Encoding", "br")
		return c.Type("css").SendString(long)
	})
	app.Get("/events", func(c *fiber.Ctx) error {
		c.Set("Content-Type", "text/event-stream")
		return c.SendStream(strings.NewReader(long))
	})
	return app
}

// unpacked is the body as a browser reads it.
func unpacked(t *testing.T, form string, body []byte) string {
	t.Helper()
	switch form {
	case "zstd":
		d, err := zstd.NewReader(nil)
		require.NoError(t, err)
		defer d.Close()
		body, err = d.DecodeAll(body, nil)
		require.NoError(t, err)
	case "br":
		var out bytes.Buffer
		_, err := fasthttp.WriteUnbrotli(&out, body)
		require.NoError(t, err)
		body = out.Bytes()
	case "gzip":
		r, err := gzip.NewReader(bytes.NewReader(body))
		require.NoError(t, err)
		body, err = io.ReadAll(r)
		require.NoError(t, err)
	}
	return string(body)
}

func TestAnswers(t *testing.T) {
	app := site()
	const browser = "gzip, deflate, br, zstd"
	for _, test := range []struct {
		path, accept, form string
		fields             []string
	}{
		{"/page", browser, "zstd", nil},
		{"/page", "gzip, deflate, br", "br", nil},
		{"/page", "GZIP;q=1.0, br;q=0, zstd; q=0.0", "gzip", nil},
		{"/page", "*", "zstd", nil},
		{"/page", "identity", "", nil},
		{"/page", "", "", nil},
		{"/json", browser, "zstd", nil},
		{"/short", browser, "", nil},
		{"/picture", browser, "", nil},
		{"/packed", browser, "br", nil},
		{"/events", browser, "", nil},

		// Only what no other site's page can have caused.
		{"/page", browser, "zstd", []string{"Sec-Fetch-Site: same-origin", "Cookie: a=b"}},
		{"/page", browser, "zstd", []string{"Sec-Fetch-Site: none", "Cookie: a=b"}},
		{"/page", browser, "", []string{"Sec-Fetch-Site: cross-site", "Cookie: a=b"}},
		{"/page", browser, "", []string{"Sec-Fetch-Site: same-site"}},
		{"/page", browser, "", []string{"X-Forwarded-Proto: https", "Cookie: a=b"}},
		{"/page", browser, "zstd", []string{"X-Forwarded-Proto: https", "Authorization: token a"}},
		{"/page", browser, "zstd", []string{"X-Forwarded-Proto: http", "Cookie: a=b"}},
	} {
		r := httptest.NewRequest("GET", test.path, nil)
		r.Header.Set("Accept-Encoding", test.accept)
		for _, field := range test.fields {
			name, value, _ := strings.Cut(field, ": ")
			r.Header.Set(name, value)
		}
		answer, err := app.Test(r)
		require.NoError(t, err)
		body, err := io.ReadAll(answer.Body)
		require.NoError(t, err)
		require.Equal(t, test.form, answer.Header.Get("Content-Encoding"), test)
		if test.path != "/page" {
			continue
		}
		require.Equal(t, "Accept-Encoding", answer.Header.Get("Vary"))
		require.Equal(t, long, unpacked(t, test.form, body), test)
		require.Equal(t, test.form != "", len(body) < len(long)/4, test)
	}
}
