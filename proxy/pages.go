package proxy

import (
	"bytes"
	_ "embed"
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

// speak translates a page or a JSON error into the user's language, and links an error page back to the site.
// Other bodies stay as they are.
func (s *Server) speak(a *answer, req *request) {
	sender, p := s.sender(a, req), a.shown
	if p != nil && a.status >= http.StatusBadRequest {
		p.Back, p.BackLabel = sender.Back, sender.BackLabel
	}
	if s.cfg.Language == nil {
		return
	}
	l := s.cfg.Language(sender.Language, req.fields.get("Accept-Language"))
	if p != nil {
		p.Language = l.String()
		for _, text := range []*msg.Text{&p.Title, &p.Text, &p.Label, &p.BackLabel, &p.About} {
			*text = msg.Verbatim(l.Text(*text))
		}
	}
	a.detail = msg.Verbatim(l.Text(a.detail))
}

// pageSource has neither the site's name nor its colors, and loads nothing, because reviewers see it too.
//
//go:embed page.html
var pageSource string

var pageTemplate = template.Must(template.New("page").Parse(pageSource))

type page struct {
	Language    string
	Title, Text msg.Text
	Link        string
	Label       msg.Text
	// Leaves is set if Link leads away from the app, and so out of the frame below a bar.
	Leaves bool
	// Back and BackLabel are as in Sender.
	Back      string
	BackLabel msg.Text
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
	p.Language, p.About = "en", "Request ID:"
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

// isPageLoad is a stricter isNavigation that does not allocate, because it runs for every request to an app.
func (r *request) isPageLoad() bool {
	if r.method != http.MethodGet || !strings.Contains(r.fields.get("Accept"), "text/html") {
		return false
	}
	mode := r.fields.get("Sec-Fetch-Mode")
	if mode == "" { // without HTTPS; jQuery and htmx poll for HTML
		return r.fields.get("Upgrade") == "" && r.fields.get("X-Requested-With") == "" &&
			r.fields.get("Hx-Request") == ""
	}
	return mode == "navigate"
}

// denied is the answer to what the Gate said.
func (s *Server) denied(req *request, at location, err error) *answer {
	var d *Denial
	if !errors.As(err, &d) {
		s.log.Error("authorizing a request failed", "container", at.id, "request", req.id, "error", err)
		return failure(req, http.StatusInternalServerError, "An internal error occurred. Try again later.")
	}
	switch {
	case d.Kind == NotLoggedIn && req.isNavigation() && at.handover != nil:
		return beginAppLogin(req, at)
	case d.Kind == NotLoggedIn && req.isNavigation():
		return redirect(http.StatusFound, at.site+"/login/?next="+url.QueryEscape(req.target))
	case (d.Kind == NotRunning || d.Kind == Question) && req.isNavigation():
		lobby := at.site + Prefix + "lobby/" + at.id + "?next=" + url.QueryEscape(Prefix+at.id+at.rest)
		if d.Query != "" {
			lobby += "&" + d.Query
		}
		return redirect(http.StatusFound, lobby)
	case d.Kind == Gone && req.isNavigation():
		details := page{Title: "Version withdrawn", Text: d.Message, Link: at.site + d.Page, Label: "View details",
			Leaves: true}
		a := newAnswer(http.StatusGone)
		a.render(details)
		return a
	case d.Kind == Gone:
		return failure(req, http.StatusGone, d.Message)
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
	a := failure(req, http.StatusNotFound, "The app does not exist, or you do not have access to it.")
	if a.shown != nil && d.Page != "" {
		a.shown.Text = "This app does not exist, or you have no access."
		a.shown.Link, a.shown.Label, a.shown.Leaves = at.site+d.Page, "Request access", true
	}
	return a
}

func redirect(status int, location string) *answer {
	a := newAnswer(status)
	a.header.Set("Location", location)
	return a
}

// foreign is the answer to what another origin's page makes a browser send.
func foreign(req *request) *answer {
	return failure(req, http.StatusForbidden, "This request was blocked because it came from another site.")
}

// unreachable is the answer when the app cannot be talked to.
func (s *Server) unreachable(req *request, t Target, status int, f Failure) *answer {
	title := titleOf(t)
	var why msg.Text
	if s.cfg.Explain != nil {
		why = s.cfg.Explain(t, f)
	}
	text := msg.New("%s is not responding.", title)
	switch {
	case status == http.StatusGatewayTimeout:
		text = msg.New("%s did not respond in time.", title)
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
			a.shown.Link, a.shown.Label, a.shown.Leaves = link, label, true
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
	text := msg.Text("The site is restarting, and the app did not respond in time. Try again.")
	if !req.isRepeatable() {
		text = "The site is restarting, and the app did not respond in time. Check whether your request was " +
			"processed before you try again."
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
		a.page("Access denied", text, "")
	case http.StatusServiceUnavailable, http.StatusTooManyRequests:
		a.page("Temporarily unavailable", text, req.target)
	case http.StatusInternalServerError:
		a.render(page{Title: "Something went wrong", Text: text, Link: req.target, Label: "Retry",
			Request: req.id.String()})
	default:
		a.render(page{Title: "App unavailable", Text: text, Link: req.target, Label: "Retry",
			Request: req.id.String()})
	}
	return a
}
