package proxy

import (
	"errors"
	"net/http"
	"os"
	"strconv"
	"time"
)

const (
	// probeField marks the question of Kiosc's own pages whether an app
	// answers. Scripts of other origins cannot send it.
	probeField = "Kiosc-Probe"
	// answersField has the status of a question that the app did not answer. The
	// answer itself is 200, as browsers write each other one into their console.
	answersField = "Kiosc-Probe-Status"
	// probeTimeout is how long an app may think about it. One that thinks for
	// longer has begun to work.
	probeTimeout = 10 * time.Second
)

func (r *request) isProbe() bool { return r.method == http.MethodGet && r.fields.get(probeField) != "" }

// probe asks an app for a page and tells whether it answered, and nothing of
// what.
func (s *Server) probe(c *client, req *request, at location, who Credentials) *answer {
	if target, barred := barredTarget(at.rest); barred {
		at.rest = target
	}
	a := s.ask(c, req, at, who)
	switch a.status {
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		a.header.Set(answersField, strconv.Itoa(a.status))
		a.status = http.StatusOK
	}
	return a
}

func (s *Server) ask(c *client, req *request, at location, who Credentials) *answer {
	req.fields = req.fields.without("Accept") // of a page; the answer here is for a script
	target, conn, refusal := s.reach(c, req, at, who, true)
	if refusal != nil {
		return refusal
	}
	defer s.loads.leave(target.Instance)
	defer c.attach(nil, authorization{})
	defer conn.kill()
	c.attach(conn, authorization{who, at.id})
	_ = conn.SetDeadline(time.Now().Add(probeTimeout))
	question := *req
	question.fields = append(req.fields.without(probeField), field{"Accept", "text/html"})
	x := &exchange{s: s, req: &question, target: target, rest: at.forApp(target), prefix: at.prefix, backend: conn}
	err := x.sendHead()
	var r reply
	if err == nil {
		conn.limitHead()
		r, err = readReply(conn.br, false)
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
	case err != nil:
		s.failed(c, target, authorization{who, at.id}, err, true)
		return s.unreachable(req, target, http.StatusBadGateway, Failure{kindOf(err), err, true})
	case r.status == http.StatusBadGateway, r.status == http.StatusServiceUnavailable,
		r.status == http.StatusGatewayTimeout:
		return s.unreachable(req, target, r.status, Failure{Kind: Unready, Waiting: true})
	}
	a := newAnswer(http.StatusOK)
	a.json("The app is responding.")
	return a
}
