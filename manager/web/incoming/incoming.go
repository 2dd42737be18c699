// Package incoming validates the text in requests to the web UI, the REST API and the admin socket, and streams large
// bodies and multipart forms. Callers authorize requests and store uploads.
//
// Invariants:
//   - No body is read into memory without a limit.
//   - A truncated or stalled body is an error and never appears complete.
//   - Accepted text is UTF-8 without NUL. File contents and requests for apps are not checked.
package incoming

import (
	"bytes"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"kiosc/cluster/msg"
)

const (
	// maxField bounds the value of a form's field, in bytes; maxFields and maxFiles bound how many a form has.
	maxField  = 64 << 10
	maxFields = 100
	maxFiles  = 100
	// stallTimeout limits each read of a body on the admin socket. The proxy ignores it and has a stricter limit.
	stallTimeout = 10 * time.Minute
)

// Errors of Form, as answers to the client.
var (
	ErrTooLarge = fiber.NewError(fiber.StatusRequestEntityTooLarge, "The request is too large.")
	ErrEncoded  = Error(fiber.StatusUnsupportedMediaType, "The request must not be compressed.")
	ErrBroken   = Error(fiber.StatusBadRequest, "The form data is incomplete or invalid. Submit the form again.")
)

// uploadPrefixes begin the paths whose handlers stream the request body. Server must serve them.
var uploadPrefixes = []string{"/files/", "/volumes/import/", "/volumes/api/import/", "/containers/import/",
	"/containers/api/versions/import/", "/publish/", "/volumes/upload/", "/volumes/api/upload/"}

// IsUpload reports whether a request target belongs to Server.
func IsUpload(target string) bool {
	return slices.ContainsFunc(uploadPrefixes, func(prefix string) bool { return strings.HasPrefix(target, prefix) })
}

// Server is a server with the same handlers as app's, which leaves reading the body to them.
func Server(app *fiber.App) *fasthttp.Server {
	plain := app.Server()
	return &fasthttp.Server{
		Handler:                      app.Handler(),
		ErrorHandler:                 plain.ErrorHandler,
		Name:                         plain.Name,
		ReadBufferSize:               plain.ReadBufferSize,
		WriteBufferSize:              plain.WriteBufferSize,
		MaxRequestBodySize:           plain.MaxRequestBodySize,
		Logger:                       plain.Logger,
		LogAllErrors:                 plain.LogAllErrors,
		NoDefaultServerHeader:        plain.NoDefaultServerHeader,
		StreamRequestBody:            true,
		DisablePreParseMultipartForm: true,
	}
}

// Read brings the body into memory, if it has limit bytes at most; else the error is ErrTooLarge.
func Read(c *fiber.Ctx, limit int) error {
	if c.Request().Header.ContentLength() > limit {
		return ErrTooLarge
	}
	if !c.Request().IsBodyStream() {
		if len(c.Request().Body()) > limit {
			return ErrTooLarge
		}
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(whole(c), int64(limit)+1))
	if err != nil {
		return ErrBroken
	}
	if len(body) > limit {
		return ErrTooLarge
	}
	c.Request().SetBodyRaw(body)
	return nil
}

// Body streams a body of any size. Its io.EOF means that all of it has arrived.
func Body(c *fiber.Ctx) io.Reader {
	if !c.Request().IsBodyStream() {
		return bytes.NewReader(c.Request().Body())
	}
	return whole(c)
}

// whole is the stream of the body. Its io.EOF means that all of it came.
func whole(c *fiber.Ctx) io.Reader {
	return &wholeBody{c.Context().RequestBodyStream(), c.Context().Conn(), int64(c.Request().Header.ContentLength())}
}

// wholeBody tells a body that broke off from one that has ended; left is negative where only the chunks tell.
type wholeBody struct {
	io.Reader
	conn net.Conn
	left int64
}

func (b *wholeBody) Read(p []byte) (int, error) {
	_ = b.conn.SetReadDeadline(time.Now().Add(stallTimeout)) // a closed connection fails the read
	n, err := b.Reader.Read(p)
	if b.left >= 0 {
		b.left -= int64(n)
		if b.left > 0 && err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
	}
	return n, err
}

// File is one file of a form. It can be read until the function that has got it returns.
type File struct {
	Field, Name, ContentType string
	// Path is the name with any folders, as the client has sent it.
	Path string
	io.Reader
}

// IsForm tells whether the body is a form that may have files.
func IsForm(c *fiber.Ctx) bool {
	name, _, _ := mime.ParseMediaType(c.Get(fiber.HeaderContentType))
	return name == fiber.MIMEMultipartForm
}

// Form reads a form as it comes, and calls take for each file with the fields that came before it. Fields of one name
// keep the last value. An error of take ends the reading and is returned.
func Form(c *fiber.Ctx, take func(fields map[string]string, f File) error) (map[string]string, error) {
	return LargeForm(c, maxFiles, take)
}

// LargeForm is Form with another limit for the number of files.
func LargeForm(c *fiber.Ctx, maxFiles int,
	take func(fields map[string]string, f File) error) (map[string]string, error) {
	if c.Get(fiber.HeaderContentEncoding) != "" {
		return nil, ErrEncoded
	}
	_, params, err := mime.ParseMediaType(c.Get(fiber.HeaderContentType))
	if err != nil || params["boundary"] == "" {
		return nil, ErrBroken
	}
	if !c.Request().IsBodyStream() {
		return nil, ErrBroken // an empty body, as the server leaves all others to be read
	}
	fields, files := make(map[string]string), 0
	body := whole(c)
	parts := multipart.NewReader(body, params["boundary"])
	for {
		part, err := parts.NextRawPart()
		if errors.Is(err, io.EOF) {
			return fields, skipRest(body)
		}
		if err != nil {
			return nil, ErrBroken
		}
		if part.FileName() == "" {
			if err := field(fields, part); err != nil {
				return nil, err
			}
			continue
		}
		if files++; files > maxFiles {
			return nil, Error(fiber.StatusBadRequest, msg.New("Upload at most %d files at a time.", maxFiles))
		}
		_, disposition, _ := mime.ParseMediaType(part.Header.Get(fiber.HeaderContentDisposition))
		f := File{
			Path:        disposition["filename"],
			Field:       part.FormName(),
			Name:        lastOf(part.FileName()),
			ContentType: part.Header.Get(fiber.HeaderContentType),
			Reader:      part,
		}
		if err := CheckText(f.Field, f.Name); err != nil {
			return nil, err
		}
		if err := take(fields, f); err != nil {
			return nil, err
		}
	}
}

// maxRest is how much may follow the last part of a form, in bytes.
const maxRest = 4 << 10

// skipRest reads what follows the last part, at least the end of a chunked body. Otherwise the server would take that
// for the next request of the connection.
func skipRest(body io.Reader) error {
	n, err := io.Copy(io.Discard, io.LimitReader(body, maxRest+1))
	if err != nil || n > maxRest {
		return ErrBroken
	}
	return nil
}

// field reads one field. A file field where none was chosen is one, too, and empty.
func field(fields map[string]string, part *multipart.Part) error {
	value, err := io.ReadAll(io.LimitReader(part, maxField+1))
	switch {
	case err != nil:
		return ErrBroken
	case len(value) > maxField || len(fields) >= maxFields:
		return ErrTooLarge
	}
	if err := CheckText(part.FormName(), string(value)); err != nil {
		return err
	}
	fields[part.FormName()] = string(value)
	return nil
}

// lastOf is a file's name without the folders that some browsers send, of either kind of system.
func lastOf(name string) string {
	return name[strings.LastIndexAny(name, `/\`)+1:]
}

// Error returns an error that wraps a *fiber.Error and has a translatable message.
func Error(status int, text msg.Text) error {
	return msg.Error(text, fiber.NewError(status, text.String()))
}
