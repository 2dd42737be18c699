package agent

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/appcheck"
	"kiosc/cluster/backoff"
	"kiosc/cluster/wire"
)

const (
	// responseTimeout bounds one request. Many apps load their data during the first.
	responseTimeout = 2 * time.Minute
	// confirmAfter is how long the port must stay open after a response. Each deployment waits that long, and
	// its probation covers a later exit.
	confirmAfter = 50 * time.Millisecond
	// errorPatience is how long a server error must last before it is reported.
	errorPatience = 5 * time.Second
	// probeFor is the age from which a process is no longer probed. The leader has judged it long before.
	probeFor = 15 * time.Minute
)

// awaitResponse waits until an app whose port is open responds to wire.Spec.Probe, and checks its code. It
// returns false if the app is not ready.
func (r *readiness) awaitResponse(ctx context.Context, p *probe, o wire.Observed) bool {
	began, last := time.Now(), wire.ClosedPort{Port: o.Port}
	var failing time.Time
	update := func(status int) {
		now := wire.ClosedPort{Port: o.Port, Open: true, Status: status}
		now.Overdue = time.Since(o.StartedAt) >= overdueAfter
		if !last.Open || now.Overdue != last.Overdue || now.Status != 0 && now.Status != last.Status {
			last = now
			r.report(ctx, p, o, &now)
		}
	}
	for time.Since(o.StartedAt) < probeFor {
		status, err := r.request(ctx, &o)
		switch {
		case errors.Is(err, engine.ErrNotFound):
			r.annotate(&wire.Observed{DockerID: o.DockerID})
			return false
		case err != nil:
			if failing = (time.Time{}); time.Since(began) >= diagnoseInterval {
				update(0)
			}
		case status < http.StatusInternalServerError:
			if backoff.Sleep(ctx, confirmAfter) != nil {
				return false
			}
			if open, _ := r.agent.engine.Accepts(ctx, o.DockerID, o.Port); !open {
				break
			}
			if result, judged := r.checkCode(ctx, &o); judged {
				return r.conclude(ctx, p, o, result)
			}
		case failing.IsZero():
			failing = time.Now()
		case time.Since(failing) >= errorPatience:
			update(status)
			failing = time.Now()
		}
		// Each request may add a stack trace to the app's log, so the interval doubles.
		if backoff.Sleep(ctx, min(max(time.Since(began), 100*time.Millisecond), 2*time.Second)) != nil {
			return false
		}
	}
	return true
}

// conclude keeps the findings for the reports, and reports whether the app is ready.
func (r *readiness) conclude(ctx context.Context, p *probe, o wire.Observed, result appcheck.Result) bool {
	r.mu.Lock()
	p.findings = result.Findings
	r.mu.Unlock()
	if result.Failed() {
		r.report(ctx, p, o, &wire.ClosedPort{Port: o.Port, Open: true})
	}
	return !result.Failed()
}

// request returns the status of one response. It connects only to the app's own port, and follows no redirect.
func (r *readiness) request(ctx context.Context, o *wire.Observed) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	transport := &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   appTLS,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return r.agent.engine.Dial(ctx, o.DockerID, o.Port)
		},
	}
	defer transport.CloseIdleConnections()
	scheme, path, _ := strings.Cut(o.Probe, ":")
	if scheme == "h2c" {
		scheme, transport.Protocols = "http", new(http.Protocols)
		transport.Protocols.SetUnencryptedHTTP2(true)
	}
	url := scheme + "://localhost:" + strconv.Itoa(o.Port) + path
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("User-Agent", "kiosc-deployment")
	request.Header.Set("Accept", "text/html, */*")
	response, err := transport.RoundTrip(request)
	if err != nil {
		return 0, err
	}
	response.Body.Close()
	return response.StatusCode, nil
}
