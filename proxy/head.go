package proxy

import (
	"bufio"
	"bytes"
	"errors"
	"net/http"
	"strconv"
	"strings"
)

// badRequest is a request the proxy does not serve because of its form.
type badRequest struct {
	status int
	reason string
	head   []byte // what was read of a head that is too large; else nil
}

func (b *badRequest) Error() string { return b.reason }

func malformed(reason string) error {
	return &badRequest{status: http.StatusBadRequest, reason: reason}
}

// tooLarge is the error for a head of which some was read.
func tooLarge(head []byte) error {
	return &badRequest{http.StatusRequestHeaderFieldsTooLarge, "the request headers are too large", head}
}

// chunked is the length of a body whose length its chunks tell.
const chunked = -1

// request is a request head that passed the strict check.
type request struct {
	text   string // as it came
	method string
	target string // a path with its query, as it came, or "*"
	minor  int    // of HTTP/1.x
	host   string // as the sender named it
	fields fields // without Host and what frames the body
	length int64  // of the body in bytes, or chunked

	scheme  string // http or https, as the sender reached Kiosc
	address string // the sender's
	id      RequestID
	by      answerer
	status  int // of the answer; 0 before there is one
	timing  *timing
	// container is that of the app that the sender may open; empty for none.
	container string
	// visit is the requested app and the credentials for it, whether they are valid or not.
	visit authorization
}

var headEnd = []byte("\r\n\r\n")

// headAhead takes a head that has come as a whole. It is empty where more has to be read.
func headAhead(br *bufio.Reader) string {
	ahead, _ := br.Peek(br.Buffered())
	end := bytes.Index(ahead, headEnd)
	if end < 0 || ahead[0] == '\r' { // an empty line before it is for readHead
		return ""
	}
	text := string(ahead[:end+len(headEnd)])
	_, _ = br.Discard(len(text))
	return text
}

// readHead reads a head up to and with its empty line.
func readHead(br *bufio.Reader) (string, error) {
	raw := make([]byte, 0, max(512, br.Buffered()))
	start, skipped := 0, false
	for {
		part, err := br.ReadSlice('\n')
		if len(raw)+len(part) > maxHead {
			return "", tooLarge(raw)
		}
		raw = append(raw, part...)
		if errors.Is(err, bufio.ErrBufferFull) {
			continue
		}
		if err != nil {
			return "", err
		}
		line := raw[start:]
		switch {
		case !bytes.HasSuffix(line, []byte("\r\n")):
			return "", malformed(badLineEnd)
		case len(line) > 2:
			start = len(raw)
		case start > 0:
			return string(raw), nil
		case skipped:
			return "", malformed("the request line is missing")
		default:
			// One empty line before a request is tolerated: old clients send
			// it after a body.
			raw, skipped = raw[:0], true
		}
	}
}

const badLineEnd = "a line does not end with CR LF"

// cutLine cuts the first line off a text of lines.
func cutLine(text string) (line, rest string, err error) {
	end := strings.IndexByte(text, '\n')
	if end < 1 || text[end-1] != '\r' {
		return "", "", malformed(badLineEnd)
	}
	return text[:end-1], text[end+1:], nil
}

// parseHead checks a head strictly. What it accepts has one meaning only, for
// the proxy, for fasthttp and for whatever runs in a container.
func parseHead(text string) (*request, error) {
	first, rest, err := cutLine(text)
	if err != nil {
		return nil, err
	}
	req := &request{text: text}
	authority, err := req.parseLine(first)
	if err != nil {
		return nil, err
	}
	if req.fields, err = parseFields(rest); err != nil {
		return nil, err
	}
	if err := req.parseHost(authority); err != nil {
		return nil, err
	}
	return req, req.parseLength()
}

// parseLine reads the request line. It returns the authority of a target in
// absolute form, which is what clients of a forward proxy send.
func (r *request) parseLine(line string) (authority string, err error) {
	method, rest, _ := strings.Cut(line, " ")
	target, version, _ := strings.Cut(rest, " ")
	if isVersion(version) && version != "HTTP/1.1" && version != "HTTP/1.0" {
		return "", &badRequest{
			status: http.StatusHTTPVersionNotSupported,
			reason: "the version is not HTTP/1.0 or HTTP/1.1",
		}
	}
	absolute := false
	if scheme, after, ok := strings.Cut(target, "://"); ok &&
		(strings.EqualFold(scheme, "http") || strings.EqualFold(scheme, "https")) {
		absolute = true
		end := strings.IndexAny(after+"/", "/?#")
		authority, target = after[:end], after[end:]
		if !strings.HasPrefix(target, "/") {
			target = "/" + target
		}
	}
	switch {
	case !isToken(method) || method == http.MethodConnect:
		return "", malformed("the method is not supported")
	case absolute && !isHost(authority):
		return "", malformed("the host in the target is not valid")
	case !isTarget(target) && (target != "*" || method != http.MethodOptions):
		return "", malformed("the target is not a path")
	case !isVersion(version):
		return "", malformed("the version is not HTTP/1.0 or HTTP/1.1")
	}
	r.method, r.target = method, target
	if version == "HTTP/1.1" {
		r.minor = 1
	}
	return authority, nil
}

func isVersion(v string) bool {
	digits, ok := strings.CutPrefix(v, "HTTP/")
	return ok && len(digits) == 3 && digits[0] >= '0' && digits[0] <= '9' && digits[1] == '.' && digits[2] >= '0' &&
		digits[2] <= '9'
}

func isTarget(t string) bool {
	if !strings.HasPrefix(t, "/") {
		return false
	}
	for i := 0; i < len(t); i++ {
		if t[i] <= ' ' || t[i] == 0x7f || t[i] == '#' {
			return false
		}
	}
	return true
}

// parseHost takes the Host out of the header. Where the target names a host
// too, both must be the same: which one counts is a matter of opinion.
func (r *request) parseHost(authority string) error {
	host, hosts := r.fields.take("Host")
	if hosts > 1 || hosts == 0 && r.minor == 1 {
		return malformed("the request must have exactly one Host header")
	}
	if hosts == 0 {
		r.host = authority
		return nil
	}
	if !isHost(host) {
		return malformed("the Host header is invalid")
	}
	if authority != "" && !strings.EqualFold(authority, host) {
		return malformed("the Host header does not match the request target")
	}
	r.host = host
	return nil
}

func isHost(h string) bool {
	return h != "" && !strings.ContainsAny(h, " \t/\\?#@,<>\"%")
}

func (r *request) parseLength() error {
	length, lengths := r.fields.take("Content-Length")
	coding, codings := r.fields.take("Transfer-Encoding")
	switch {
	case codings > 0 && lengths > 0:
		return malformed("both Content-Length and Transfer-Encoding")
	case codings > 0:
		if codings > 1 || !strings.EqualFold(coding, "chunked") || r.minor == 0 {
			return malformed("the Transfer-Encoding is not chunked")
		}
		r.length = chunked
	case lengths > 1:
		return malformed("more than one Content-Length")
	case lengths == 1:
		n, err := strconv.ParseUint(length, 10, 62)
		if err != nil {
			return malformed("the Content-Length is not a number")
		}
		r.length = int64(n)
	}
	return nil
}

// keepAlive tells whether the client wants to send another request.
func (r *request) keepAlive() bool {
	if r.minor == 0 {
		return r.fields.hasToken("Connection", "keep-alive") && !r.fields.hasToken("Connection", "close")
	}
	return !r.fields.hasToken("Connection", "close")
}

// upgrade returns the protocol the client asks to change to, or "".
func (r *request) upgrade() string {
	if r.minor == 1 && r.fields.hasToken("Connection", "upgrade") {
		return r.fields.get("Upgrade")
	}
	return ""
}

// isRepeatable tells whether the request may be sent again when the connection
// to the app ends before an answer.
func (r *request) isRepeatable() bool {
	switch r.method {
	case http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
		return r.length == 0
	}
	return false
}

// split finds the container and the rest of the target after its id.
func split(target string) (id, rest string, ok bool) {
	after, ok := strings.CutPrefix(target, Prefix)
	if !ok || len(after) < 36 || !isUUID(after[:36]) {
		return "", "", false
	}
	id, rest = after[:36], after[36:]
	return id, rest, rest == "" || rest[0] == '/' || rest[0] == '?'
}

func isUUID(s string) bool {
	for i := 0; i < len(s); i++ {
		c := s[i]
		if i == 8 || i == 13 || i == 18 || i == 23 {
			if c != '-' {
				return false
			}
		} else if (c < '0' || c > '9') && (c < 'a' || c > 'f') {
			return false
		}
	}
	return len(s) == 36
}
