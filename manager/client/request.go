package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"time"
)

// request describes a call of a route. If building it fails, sending it returns err.
type request struct {
	method, path string
	query        url.Values
	header       http.Header
	body         io.Reader
	// extraTime is added to Config.Timeout for an operation that is known to be slow.
	extraTime time.Duration
	err       error
}

func get(path string, values ...string) *request   { return newRequest(http.MethodGet, path, values) }
func post(path string, values ...string) *request  { return newRequest(http.MethodPost, path, values) }
func put(path string, values ...string) *request   { return newRequest(http.MethodPut, path, values) }
func patch(path string, values ...string) *request { return newRequest(http.MethodPatch, path, values) }
func del(path string, values ...string) *request   { return newRequest(http.MethodDelete, path, values) }

// newRequest replaces each {name} in path with the next value, as a single path segment.
func newRequest(method, path string, values []string) *request {
	r := &request{method: method, query: url.Values{}, header: http.Header{"Accept": {mediaType(path)}}}
	for _, value := range values {
		before, rest, _ := strings.Cut(path, "{")
		name, after, _ := strings.Cut(rest, "}")
		switch value = url.PathEscape(value); value {
		case "": // would select another route
			r.err = fmt.Errorf("the %s must not be empty", name)
		case ".", "..":
			value = strings.Repeat("%2E", len(value))
		}
		path = before + value + after
	}
	r.path = path
	return r
}

// mediaTypes pin the response formats, which newer managers continue to serve. The key is the first path segment.
var mediaTypes = map[string]string{
	"containers":         "application/vnd.bihealth.kiosc-server.containers+json; version=1.0",
	"containertemplates": "application/vnd.bihealth.kiosc-server.containertemplates+json; version=1.0",
	"files":              "application/vnd.bihealth.sodar-core.filesfolders+json; version=2.0",
	"project":            "application/vnd.bihealth.sodar-core.projectroles+json; version=2.0",
	"timeline":           "application/vnd.bihealth.sodar-core.timeline+json; version=2.0",
}

func mediaType(path string) string {
	app, _, _ := strings.Cut(path[1:], "/")
	return cmp.Or(mediaTypes[app], "application/json")
}

// param adds a query parameter, unless value is the zero value of its type.
func (r *request) param(name string, value any) *request {
	if list, ok := value.([]string); ok {
		r.query[name] = list
	} else if !reflect.ValueOf(value).IsZero() {
		r.query.Set(name, fmt.Sprint(value))
	}
	return r
}

func (r *request) content(contentType string, body io.Reader) *request {
	r.header.Set("Content-Type", contentType)
	r.body = body
	return r
}

func (r *request) json(in any) *request {
	body, err := json.Marshal(in)
	if err != nil {
		err = fmt.Errorf("encoding the request: %w", err)
	}
	r.err = cmp.Or(r.err, checkText("", reflect.ValueOf(in)), err)
	return r.content("application/json", bytes.NewReader(body))
}

// call sends a request and decodes its JSON response.
func call[T any](ctx context.Context, c *Client, r *request) (out T, err error) {
	err = c.exchange(ctx, r, &out)
	return out, err
}

// exec sends a request and discards the response.
func (c *Client) exec(ctx context.Context, r *request) error { return c.exchange(ctx, r, nil) }

func (c *Client) exchange(ctx context.Context, r *request, out any) error {
	limit := c.cfg.Timeout + r.extraTime
	limited, cancel := context.WithTimeoutCause(ctx, limit, noResponse(limit))
	defer cancel()
	return c.wrap(ctx, c.decode(limited, r, out))
}

// decode sends a request and decodes the response, if it has a body, into out, if that is not nil.
func (c *Client) decode(ctx context.Context, r *request, out any) error {
	response, err := c.send(ctx, r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if out == nil || response.StatusCode == http.StatusNoContent {
		return nil
	}
	var body json.RawMessage
	if err = json.NewDecoder(response.Body).Decode(&body); err == nil {
		err = json.Unmarshal(body, out)
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), fmt.Errorf("reading the manager's response: %w", err))
	}
	if c.cfg.OnResponse != nil {
		c.cfg.OnResponse(body)
	}
	return nil
}

// WarningPrefix precedes the quoted text in a manager's Warning header.
const WarningPrefix = "299 kiosc "

// send returns a successful response, whose body the caller must close.
func (c *Client) send(ctx context.Context, r *request) (*http.Response, error) {
	if r.err != nil {
		return nil, r.err
	}
	request, err := http.NewRequestWithContext(ctx, r.method, c.cfg.URL+r.path, r.body)
	if err != nil {
		return nil, err
	}
	request.URL.RawQuery, request.Header = r.query.Encode(), r.header
	if c.cfg.Token != "" && request.Header.Get("Authorization") == "" {
		request.Header.Set("Authorization", "token "+c.cfg.Token)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, cmp.Or[error](context.Cause(ctx), &ConnectionError{URL: c.cfg.URL, Err: err})
	}
	for _, warning := range response.Header.Values("Warning") {
		if text, ours := strings.CutPrefix(warning, WarningPrefix); ours && c.cfg.OnWarning != nil {
			c.cfg.OnWarning(strings.Trim(text, `"`))
		}
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		defer response.Body.Close()
		return nil, parseError(response)
	}
	return response, nil
}

func (c *Client) wrap(ctx context.Context, err error) error {
	if err == nil || c.cfg.WrapError == nil {
		return err
	}
	return c.cfg.WrapError(ctx, err)
}
