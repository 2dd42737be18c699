package incoming

import (
	"bytes"
	"mime"
	"net/url"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/textfile"
)

// Text returns a body in UTF-8. A legacy encoding must be declared as the charset: a script would not notice a wrong
// guess. The caller must have limited the size, and must check the text.
func Text(c *fiber.Ctx) ([]byte, error) {
	text, err := textfile.Decode(c.Request().Body())
	return textfile.FromCharset(text, charset(c)), err
}

// URLEncoded is Text for a form that a script sends, possibly from a file with a final line break.
func URLEncoded(c *fiber.Ctx) (url.Values, error) {
	text, err := Text(c)
	if err != nil {
		return nil, err
	}
	fields, err := url.ParseQuery(string(bytes.TrimRight(text, "\n")))
	declared := charset(c)
	for _, values := range fields {
		for i, value := range values {
			values[i] = string(textfile.FromCharset([]byte(value), declared))
		}
	}
	return fields, err
}

func charset(c *fiber.Ctx) string {
	_, parameters, _ := mime.ParseMediaType(c.Get(fiber.HeaderContentType))
	return parameters["charset"]
}
