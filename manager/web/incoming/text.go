package incoming

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
)

// invalidText names the field in the message for pages, and in Fields for the API.
func invalidText(field string) error {
	field = fmt.Sprintf("%.100s", human.Sanitize(field))
	return &fault.Error{
		Code:    fault.Invalid,
		Message: msg.New("The field “%s” contains invalid text. Use UTF-8 without NUL characters.", field),
		Fields:  fault.Fields{field: {"This field must be valid text."}},
	}
}

// CheckText rejects a field whose name or value has invalid UTF-8 or NUL.
func CheckText(field, value string) error {
	if !human.ValidText(field) || !human.ValidText(value) {
		return invalidText(field)
	}
	return nil
}

// CheckHead rejects invalid text in the route's path parameters and in the query. It sanitizes headers instead, because
// users do not control what their browser or proxy sends.
func CheckHead(c *fiber.Ctx) error {
	if err := sanitizeHeaders(&c.Request().Header); err != nil {
		return err
	}
	// FormValue decompresses a multipart body without a limit, and also for a GET.
	if len(c.Request().Header.MultipartFormBoundary()) > 0 && c.Get(fiber.HeaderContentEncoding) != "" {
		return ErrEncoded
	}
	for _, name := range c.Route().Params {
		if err := CheckText(name, string(fasthttp.AppendUnquotedArg(nil, []byte(c.Params(name))))); err != nil {
			return err
		}
	}
	return checkArgs(c.Context().QueryArgs())
}

// maxInvalidHeaders bounds sanitizing, which searches all headers for each invalid one.
const maxInvalidHeaders = 100

func sanitizeHeaders(header *fasthttp.RequestHeader) error {
	var invalid []string
	header.VisitAll(func(name, value []byte) {
		// Setting Cookie would duplicate the cookies, which are never stored as text.
		if !human.ValidText(string(value)) && string(name) != fiber.HeaderCookie {
			invalid = append(invalid, string(name))
		}
	})
	if len(invalid) > maxInvalidHeaders {
		return invalidText(invalid[0])
	}
	for _, name := range invalid {
		header.Set(name, human.Sanitize(string(header.Peek(name))))
	}
	return nil
}

func checkArgs(args *fasthttp.Args) (err error) {
	args.VisitAll(func(name, value []byte) {
		if err == nil {
			err = CheckText(string(name), string(value))
		}
	})
	return err
}

// CheckForm rejects invalid text in the fields and file names of a form. It reads the body into memory, so the caller
// must have limited its size. Form makes the same checks while streaming.
func CheckForm(c *fiber.Ctx) error {
	// This must be fasthttp's test for a multipart form, which is more lenient than IsForm.
	if len(c.Request().Header.MultipartFormBoundary()) == 0 {
		return checkArgs(c.Request().PostArgs())
	}
	if c.Get(fiber.HeaderContentEncoding) != "" {
		return ErrEncoded
	}
	form, err := c.MultipartForm()
	if err != nil {
		return ErrBroken
	}
	for field, files := range form.File {
		for _, file := range files {
			err = cmp.Or(err, CheckText(field, file.Filename))
		}
	}
	return cmp.Or(err, CheckValues(form.Value))
}

// CheckValues rejects invalid text in decoded form fields.
func CheckValues(fields map[string][]string) error {
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		for _, value := range fields[field] {
			if err := CheckText(field, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// CheckJSON rejects invalid text at any depth of a JSON object, and names the top-level field that contains it.
func CheckJSON(body []byte) error {
	if human.ValidJSONText(body) {
		return nil
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(body, &fields) // without fields, the error is about the whole body
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		if !human.ValidJSONText(fields[field]) {
			return invalidText(field)
		}
	}
	return invalidText("non_field_errors")
}
