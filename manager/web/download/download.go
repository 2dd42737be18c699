// Package download streams large responses of unknown length for the web UI and the REST API, and can report whether
// the client has received them.
//
// Invariants:
//   - Memory use does not depend on the size of the body.
//   - If the body fails, the response lacks its last chunk, so browsers and HTTP clients report a failed download.
package download

import (
	"io"
	"mime"
	"net"
	"time"

	"github.com/gofiber/fiber/v2"
)

// writeTimeout is how long a client may stop reading.
const writeTimeout = 2 * time.Minute

// Send responds with a file, and closes body when the response ends.
func Send(c *fiber.Ctx, name, contentType string, body io.ReadCloser) error {
	c.Set(fiber.HeaderContentType, contentType)
	c.Set(fiber.HeaderContentDisposition, mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	c.Set("X-Accel-Buffering", "no")
	c.Context().SetBodyStream(&deadlineBody{body, c.Context().Conn()}, -1)
	return nil
}

// SendUntrusted is Send for a file that an app has written. A browser that displays it nevertheless runs no scripts,
// and not in Kiosc's origin.
func SendUntrusted(c *fiber.Ctx, name, contentType string, body io.ReadCloser) error {
	c.Set(fiber.HeaderContentSecurityPolicy, "default-src 'none'; sandbox allow-downloads")
	c.Set(fiber.HeaderXContentTypeOptions, "nosniff")
	c.Set(fiber.HeaderCacheControl, "no-store")
	return Send(c, name, contentType, body)
}

// deadlineBody renews the connection's write deadline for each chunk.
type deadlineBody struct {
	body io.ReadCloser
	conn net.Conn
}

func (d *deadlineBody) Read(p []byte) (int, error) {
	n, err := d.body.Read(p)
	_ = d.conn.SetWriteDeadline(time.Now().Add(writeTimeout)) // a closed connection fails the write
	return n, err
}

func (d *deadlineBody) Close() error {
	_ = d.conn.SetWriteDeadline(time.Time{}) // the connection may serve another request
	return d.body.Close()
}
