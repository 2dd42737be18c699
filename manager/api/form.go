package api

import (
	"bytes"
	"encoding/json"
	"mime"
	"net/url"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/notation"
	"kiosc/manager/web/incoming"
)

// decodeForm reads a form, as browsers send it and as scripts do that say requests.post(url, data=…).
func decodeForm(c *fiber.Ctx) (*input, error) {
	if incoming.IsForm(c) {
		form, err := c.MultipartForm()
		if err != nil {
			return nil, incoming.ErrBroken
		}
		for field := range form.File {
			return nil, fault.Field(field, "This field does not accept a file.")
		}
		return formInput(c, form.Value)
	}
	values, err := incoming.URLEncoded(c)
	if err != nil {
		return nil, incoming.ErrBroken
	}
	return formInput(c, values)
}

// formInput makes a form's fields the input that JSON would have been. All of them are text, and several of one name
// are a list.
func formInput(c *fiber.Ctx, fields url.Values) (*input, error) {
	if err := incoming.CheckValues(fields); err != nil {
		return nil, err
	}
	in := &input{raw: make(map[string]json.RawMessage, len(fields)), faults: make(fault.Fields), form: true}
	for name, values := range fields {
		var v any = values
		if len(values) == 1 {
			v = values[0]
		}
		raw, err := json.Marshal(v)
		if err != nil {
			return nil, err
		}
		in.raw[name] = raw
	}
	return in.track(c), nil
}

// streamedInput is formInput for the result of incoming.Form.
func streamedInput(c *fiber.Ctx, fields map[string]string) (*input, error) {
	values := make(url.Values, len(fields))
	for name, value := range fields {
		values.Set(name, value)
	}
	return formInput(c, values)
}

// isForm tells whether the body is a form of either kind.
func isForm(c *fiber.Ctx) bool {
	name, _, _ := mime.ParseMediaType(c.Get(fiber.HeaderContentType))
	return name == fiber.MIMEApplicationForm || name == fiber.MIMEMultipartForm
}

// isMislabeledJSON reports whether a JSON object has the type of a form, which "curl -d" sends by default. As a form,
// it would be one unknown field, and the request would succeed without effect.
func isMislabeledJSON(c *fiber.Ctx) bool {
	if incoming.IsForm(c) {
		return false
	}
	text, _ := incoming.Text(c) // decoding reports the error
	return bytes.HasPrefix(bytes.TrimSpace(text), []byte("{"))
}

// fromText reads into v what came as text: a number or a boolean, and in a form, which has nothing else, any JSON and a
// list of one.
func (in *input) fromText(raw json.RawMessage, v any) bool {
	var text string
	if json.Unmarshal(raw, &text) != nil {
		whole, _ := bytes.CutSuffix(raw, []byte(".0")) // as Python writes a computed number
		return len(whole) < len(raw) && json.Unmarshal(whole, v) == nil
	}
	text = strings.TrimSpace(text)
	switch v.(type) {
	case *bool, **bool:
		if on, err := notation.Bool(text); err == nil {
			text = strconv.FormatBool(on)
		}
	case *[]string:
		if in.form && !strings.HasPrefix(text, "[") {
			text = "[" + string(raw) + "]"
		}
	}
	structured := strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[") || strings.HasPrefix(text, `"`)
	return (in.form || !structured) && text != "null" && human.ValidJSONText([]byte(text)) &&
		json.Unmarshal([]byte(text), v) == nil
}
