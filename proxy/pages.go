package proxy

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/msg"
)

// answer is a response of the proxy itself.
type answer struct {
	status int
	header http.Header
	// What it says is a page for people, or one sentence for programs. Other answers have a body.
	shown  *page
	detail msg.Text
	body   []byte
	close  bool
}

func newAnswer(status int) *answer { return &answer{status: status, header: http.Header{}} }

func (a *answer) json(detail msg.Text) {
	a.detail = detail
	a.header.Set("Content-Type", "application/json")
}

// Language is one in which visitors are spoken to. Its name is that of HTML, such as de.
type Language interface {
	fmt.Stringer
	Text(english msg.Text) string
}

// speak translates an answer into the language that a request asks for: also the one sentence for programs, which pages
// show. Other bodies stay as they are.
func (s *Server) speak(a *answer, req *request) {
	if s.cfg.Language == nil {
		return
	}
	l := s.cfg.Language(req.fields.get("Accept-Language"))
	if p := a.shown; p != nil {
		p.Language, p.Title, p.Text, p.Label = l.String(), msg.Verbatim(l.Text(p.Title)), msg.Verbatim(l.Text(p.Text)),
			msg.Verbatim(l.Text(p.Label))
		p.About = msg.Verbatim(l.Text(p.About))
	}
	a.detail = msg.Verbatim(l.Text(a.detail))
}

var pageTemplate = template.Must(template.New("page").Parse(`<!doctype html>
<html lang="{{.Language}}"><head><meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{{.Title}}</title>
<style>body{font:16px/1.5 system-ui,sans-serif;max-width:34rem;margin:15vh auto 0;padding:0 1rem;color:#222;background:#fff}
a{color:#0b57d0}@media(prefers-color-scheme:dark){body{color:#eee;background:#1b1b1b}a{color:#8ab4f8}}</style>
</head><body><h1>{{.Title}}</h1><p>{{.Text}}</p>{{if .Link}}<p><a href="{{.Link}}">{{.Label}}</a></p>{{end}}
{{- with .Request}}
<p><small>{{$.About}} <code>{{.}}</code></small></p>{{end}}
{{- if .Script}}<script>{{.Script}}</script>{{end}}</body></html>
`))

type page struct {
	Language    string
	Title, Text msg.Text
	Link        string
	Label       msg.Text
	// Request is a request's id, where it helps to find out what went wrong; else empty. About says what it is.
	Request string
	About   msg.Text
	Script  template.JS
}

// page says something to a person. retry is an address, or empty.
func (a *answer) page(title, text msg.Text, retry string) {
	a.render(page{Title: title, Text: text, Link: retry, Label: "Retry"})
}

// script has the browser do something, and shows a link to where it leads.
func (a *answer) script(code template.JS, title msg.Text, link string) {
	a.render(page{Title: title, Link: link, Label: "Continue", Script: code})
}

func (a *answer) render(p page) {
	p.Language, p.About = "en", "Number of the request, for the people who run this site:"
	a.shown = &p
	a.header.Set("Content-Type", "text/html; charset=utf-8")
}

// content is the body.
func (a *answer) content() []byte {
	switch {
	case a.shown != nil:
		var b bytes.Buffer
		_ = pageTemplate.Execute(&b, a.shown)
		return b.Bytes()
	case a.detail != "":
		text, _ := json.Marshal(map[string]string{"detail": a.detail.String()})
		return text
	}
	return a.body
}

// write sends the answer; its caller closes the connection if a.close is set.
func (a *answer) write(c *client, method string) error {
	body := a.content()
	a.header.Set("Content-Length", strconv.Itoa(len(body)))
	a.header.Set("Cache-Control", "no-store")
	a.header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	if a.close {
		a.header.Set("Connection", "close")
	}
	b := appendHead(appendStatus(nil, a.status, ""), a.header)
	if method != http.MethodHead {
		b = append(b, body...)
	}
	_, err := c.Write(b)
	return err
}

func appendStatus(b []byte, status int, reason string) []byte {
	if reason == "" {
		reason = http.StatusText(status)
	}
	b = strconv.AppendInt(append(b, "HTTP/1.1 "...), int64(status), 10)
	return append(append(append(b, ' '), reason...), "\r\n"...)
}

// appendHead adds fields and the empty line.
func appendHead(b []byte, h http.Header) []byte {
	for name, values := range h {
		for _, v := range values {
			b = appendField(b, name, v)
		}
	}
	return append(b, "\r\n"...)
}

func appendField(b []byte, name, value string) []byte {
	return field{name, inOneLine.Replace(value)}.appendTo(b)
}

// isNavigation tells whether a person waits for a page.
func (r *request) isNavigation() bool {
	if r.method != http.MethodGet && r.method != http.MethodHead || r.fields.get("Upgrade") != "" {
		return false
	}
	if mode := r.fields.get("Sec-Fetch-Mode"); mode != "" && mode != "navigate" {
		return false
	}
	return strings.Contains(strings.ToLower(r.fields.list("Accept")), "text/html")
}

// denied is the answer to what the Gate said.
func (s *Server) denied(req *request, at location, err error) *answer {
	var d *Denial
	if !errors.As(err, &d) {
		s.log.Error("deciding on a request failed", "container", at.id, "request", req.id, "error", err)
		return failure(req, http.StatusInternalServerError, "Something went wrong here. Please try again later.")
	}
	switch {
	case d.Kind == NotLoggedIn && req.isNavigation() && at.prefix == "":
		return s.beginAppLogin(req, at.id)
	case d.Kind == NotLoggedIn && req.isNavigation():
		return redirect(http.StatusFound, "/login/?next="+url.QueryEscape(req.target))
	case (d.Kind == NotRunning || d.Kind == Question) && req.isNavigation():
		lobby := Prefix + "lobby/" + at.id + "?next=" + url.QueryEscape(Prefix+at.id+at.rest)
		if d.Query != "" {
			lobby += "&" + d.Query
		}
		if at.prefix == "" {
			lobby = s.cfg.Apps.site + lobby
		}
		return redirect(http.StatusFound, lobby)
	case d.Kind == Question:
		return failure(req, http.StatusConflict, d.Message)
	case d.Kind == NotLoggedIn:
		a := failure(req, http.StatusUnauthorized, d.Message)
		a.header.Set("Www-Authenticate", "Token")
		return a
	case d.Kind == NotRunning || d.Kind == Unavailable:
		a := failure(req, http.StatusServiceUnavailable, d.Message)
		a.header.Set("Retry-After", "5")
		return a
	}
	// One text for both, or it would tell that a hidden app exists.
	return failure(req, http.StatusNotFound, "There is no such app, or you have no access to it.")
}

func redirect(status int, location string) *answer {
	a := newAnswer(status)
	a.header.Set("Location", location)
	return a
}

// foreign is the answer to what another origin's page makes a browser send.
func foreign(req *request) *answer {
	return failure(req, http.StatusForbidden, "This request was sent by a page of another site.")
}

// unreachable is the answer when the app cannot be talked to.
func (s *Server) unreachable(req *request, t Target, status int, f Failure) *answer {
	title := oneLine(t.Title)
	if title == "" {
		title = "The app"
	}
	var why msg.Text
	if s.cfg.Explain != nil {
		why = s.cfg.Explain(t, f)
	}
	text := msg.New("%s does not answer at the moment.", title)
	switch {
	case status == http.StatusGatewayTimeout:
		text = msg.New("%s has not answered in time.", title)
	case errors.Is(f.Cause, ErrUnreachable):
	case why == "" || !t.MayKnow:
		text = msg.New("%s It may still be starting.", text)
	}
	if why != "" {
		text = msg.New("%s %s", text, why)
	}
	a := failure(req, status, text)
	if status == http.StatusBadGateway {
		a.header.Set("Retry-After", "2")
	}
	if a.shown != nil && s.cfg.Remedy != nil {
		if link, label := s.cfg.Remedy(t); link != "" {
			a.shown.Link, a.shown.Label = link, label
		}
	}
	// An app that was asked, and ended without an answer, might do so each time.
	if a.shown != nil && (f.Kind == Refused || f.Kind == Unconnected || errors.Is(f.Cause, ErrUnreachable)) {
		a.shown.Script = openWhenReady
	}
	return a
}

// openWhenReady has a page ask again until the app answers, and then open it; also in the frame below a bar.
const openWhenReady = `const again = async () => {
	try {
		const headers = {"` + probeField + `": "1"}
		const a = await fetch(location.href, {headers, redirect: "manual", cache: "no-store"})
		if (!a.headers.get("` + answersField + `")) return location.reload()
	} catch {}
	setTimeout(again, 2000)
}
setTimeout(again, 1000)`

// cutOff is the answer to a request that took too long for a server that stops.
func cutOff(req *request) *answer {
	text := msg.Text("The site is being restarted, and the app has not answered in time. Please try again.")
	if !req.isRepeatable() {
		text = "The site is being restarted, and the app has not answered in time. Look whether it has done what you " +
			"wanted before you try again."
	}
	a := failure(req, http.StatusServiceUnavailable, text)
	a.header.Set("Retry-After", "2")
	return a
}

// isEventSource tells whether a page waits for server-sent events.
func (r *request) isEventSource() bool {
	return r.method == http.MethodGet && r.fields.get("Accept") == eventStream
}

// eventRetry is when a page tries again to get its events, in milliseconds.
const eventRetry = "2000"

// noEvents is an event stream that ends before its first event. Browsers give
// an EventSource up for good at any status but 200, and open one that has
// ended again: so a page whose app is restarted or moved goes on by itself.
func noEvents(text string) *answer {
	a := newAnswer(http.StatusOK)
	a.header.Set("Content-Type", eventStream)
	a.body = []byte("retry: " + eventRetry + "\n: " + oneLine(text) + "\n\n")
	return a
}

// failure says in plain words what went wrong, as a page or as JSON. An event
// stream that may come later ends instead.
func failure(req *request, status int, text msg.Text) *answer {
	if req.isEventSource() && (status == http.StatusTooManyRequests || status > http.StatusInternalServerError) {
		return noEvents(text.String())
	}
	a := newAnswer(status)
	if !req.isNavigation() {
		a.json(text)
		return a
	}
	switch status {
	case http.StatusNotFound:
		a.page("Not found", text, "")
	case http.StatusForbidden:
		a.page("Not allowed", text, "")
	case http.StatusServiceUnavailable, http.StatusTooManyRequests:
		a.page("Not available right now", text, req.target)
	case http.StatusInternalServerError:
		a.render(page{Title: "Something went wrong", Text: text, Link: req.target, Label: "Retry",
			Request: req.id.String()})
	default:
		a.render(page{Title: "The app does not answer", Text: text, Link: req.target, Label: "Retry",
			Request: req.id.String()})
	}
	return a
}
