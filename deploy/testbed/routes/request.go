package routes

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Location is the part of a request that has a field.
type Location string

// The locations.
const (
	InPath     Location = "path"
	InQuery    Location = "query"
	InBody     Location = "body"
	InFileName Location = "file name"
	InHeader   Location = "header" // one field for all descriptive headers
)

var descriptiveHeaders = []string{"User-Agent", "Referer", "Accept-Language", "X-Forwarded-For", "X-Request-Id",
	"X-Forwarded-Host", "Last-Event-ID", "If-None-Match"}

// Field is one input of a request.
type Field struct {
	In   Location
	Name string
	// Shape is the JSON around the value, which replaces %s. A map has one Field for its keys and one for its values.
	Shape string

	value   string
	present bool
	literal bool // the JSON value is not a string
}

func (f Field) String() string { return strings.TrimSpace(fmt.Sprint(f.In, " ", f.Name, " ", f.Shape)) }

// json encodes the value. Unlike encoding/json, it preserves invalid UTF-8.
func (f Field) json() string {
	value := f.value
	if !f.literal || !json.Valid([]byte(value)) {
		quoted := []byte{'"'}
		for _, b := range []byte(value) {
			if b < ' ' || b == '"' || b == '\\' {
				quoted = fmt.Appendf(quoted, `\u%04x`, b)
			} else {
				quoted = append(quoted, b)
			}
		}
		value = string(quoted) + `"`
	}
	return strings.Replace(cmp.Or(f.Shape, "%s"), "%s", value, 1)
}

// Request is a request for a route. Fields includes the optional ones that it omits.
type Request struct {
	Route
	As     Caller
	Fields []Field

	content string // of the uploaded file, or else of a body without fields
}

// With returns a copy of the request in which one field has another value.
func (r Request) With(f Field, value string) Request {
	f.value, f.present = value, true
	r.Fields = append(slices.DeleteFunc(slices.Clone(r.Fields), func(other Field) bool {
		return other.In == f.In && other.Name == f.Name
	}), f)
	return r
}

// field returns the first field of that name, which it adds if there is none.
func (r *Request) field(in Location, name string) *Field {
	i := slices.IndexFunc(r.Fields, func(f Field) bool { return f.In == in && f.Name == name })
	if i < 0 {
		i, r.Fields = len(r.Fields), append(r.Fields, Field{In: in, Name: name})
	}
	return &r.Fields[i]
}

func (r *Request) set(in Location, name, value string) {
	f := r.field(in, name)
	f.value, f.present = value, true
}

func (r Request) sent(in Location) []Field {
	return slices.DeleteFunc(slices.Clone(r.Fields), func(f Field) bool { return f.In != in || !f.present })
}

func (r Request) urlEncoded(in Location) string {
	values := make(url.Values)
	for _, f := range r.sent(in) {
		values.Add(f.Name, f.value)
	}
	return values.Encode()
}

func (r Request) path() string {
	return placeholder.ReplaceAllStringFunc(r.Path, func(name string) string {
		return url.PathEscape(r.field(InPath, strings.Trim(name, "{}")).value)
	})
}

func (r Request) encode() (target string, header http.Header, body string) {
	header = make(http.Header)
	for _, f := range r.sent(InHeader) {
		for _, name := range descriptiveHeaders {
			header.Set(name, f.value)
		}
	}
	contentType, body := r.body()
	header.Set("Content-Type", contentType)
	return strings.TrimSuffix(r.path()+"?"+r.urlEncoded(InQuery), "?"), header, body
}

func (r Request) body() (contentType, body string) {
	switch files := r.sent(InFileName); {
	case r.Method == http.MethodGet:
		return "", ""
	case len(files) > 0:
		var out bytes.Buffer // writing to it cannot fail
		form := multipart.NewWriter(&out)
		for _, f := range r.sent(InBody) {
			_ = form.WriteField(f.Name, f.value)
		}
		// The extended syntax can carry control characters.
		name := strings.ReplaceAll(url.QueryEscape(files[0].value), "+", "%20")
		part, _ := form.CreatePart(map[string][]string{
			"Content-Disposition": {`form-data; name="` + files[0].Name + `"; filename*=utf-8''` + name},
		})
		if name != "" { // otherwise no file was chosen
			_, _ = part.Write([]byte(r.content))
		}
		_ = form.Close()
		return form.FormDataContentType(), out.String()
	case r.content != "":
		return "application/octet-stream", r.content
	case r.REST():
		var members []string
		for _, f := range r.sent(InBody) {
			members = append(members, `"`+f.Name+`":`+f.json())
		}
		return "application/json", "{" + strings.Join(members, ",") + "}"
	}
	return "application/x-www-form-urlencoded", r.urlEncoded(InBody)
}
