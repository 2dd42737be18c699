package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"time"
)

// download sends a request whose response is a stream. It may take any time, but must not stall.
func (c *Client) download(ctx context.Context, r *request) (io.ReadCloser, error) {
	body, _, err := c.downloadWithHeader(ctx, r)
	return body, err
}

func (c *Client) downloadWithHeader(ctx context.Context, r *request) (io.ReadCloser, http.Header, error) {
	streaming, cancel := context.WithCancelCause(ctx)
	limit := c.cfg.Timeout + r.extraTime
	timer := time.AfterFunc(limit, func() { cancel(noResponse(limit)) })
	response, err := c.send(streaming, r)
	timer.Stop()
	if err != nil {
		cancel(nil)
		return nil, nil, c.wrap(ctx, err)
	}
	return &downloadBody{client: c, body: response.Body, ctx: streaming, cancel: cancel}, response.Header, nil
}

// downloadBody fails if a read exceeds Config.IdleTimeout. The time between reads does not count.
type downloadBody struct {
	client *Client
	body   io.ReadCloser
	ctx    context.Context
	cancel context.CancelCauseFunc
}

func (d *downloadBody) Read(p []byte) (int, error) {
	idle := d.client.cfg.IdleTimeout
	defer time.AfterFunc(idle, func() {
		d.cancel(&TimeoutError{fmt.Sprintf("no data received from the manager for %s", idle)})
	}).Stop()
	n, err := d.body.Read(p)
	if err == nil || err == io.EOF {
		return n, err
	}
	return n, d.client.wrap(d.ctx, cmp.Or(context.Cause(d.ctx), fmt.Errorf("the manager's response was interrupted: "+
		"%w", err)))
}

func (d *downloadBody) Close() error {
	defer d.cancel(nil)
	return d.body.Close()
}

// form sets a multipart body: the JSON fields of in, which must be scalars, and then a streamed file.
func (r *request) form(in any, name string, content io.Reader) *request {
	var fields map[string]any
	err := json.NewDecoder(r.json(in).body).Decode(&fields)
	var frame bytes.Buffer
	parts := multipart.NewWriter(&frame)
	for field, value := range fields {
		err = cmp.Or(err, parts.WriteField(field, fmt.Sprint(value)))
	}
	_, fileErr := parts.CreateFormFile("file", name)
	head := frame.Len()
	r.err = cmp.Or(r.err, err, fileErr, parts.Close())
	return r.content(parts.FormDataContentType(), io.MultiReader(bytes.NewReader(frame.Next(head)), content, &frame))
}

// upload is call for a streamed body. It may take any time, but must not stall.
func upload[T any](ctx context.Context, c *Client, r *request) (out T, err error) {
	streaming, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := c.cfg.Timeout + r.extraTime
	timer := time.AfterFunc(limit, func() { cancel(noResponse(limit)) })
	defer timer.Stop()
	r.body = &uploadBody{body: r.body, timer: timer, limit: limit, cancel: cancel}
	err = c.decode(streaming, r, &out)
	return out, c.wrap(ctx, err)
}

// uploadBody restarts a timer at each read. A read error cancels the request, so that it is no ConnectionError.
type uploadBody struct {
	body   io.Reader
	timer  *time.Timer
	limit  time.Duration
	cancel context.CancelCauseFunc
}

func (u *uploadBody) Read(p []byte) (int, error) {
	u.timer.Reset(u.limit)
	n, err := u.body.Read(p)
	if err != nil && err != io.EOF {
		u.cancel(fmt.Errorf("reading the data to upload: %w", err))
	}
	return n, err
}
