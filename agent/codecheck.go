package agent

import (
	"context"
	"net"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/appcheck"
	"kiosc/cluster/backoff"
	"kiosc/cluster/wire"
)

const (
	// checkUntil is the age of a process at which its check must end, because the leader gives up after 5 minutes. A
	// check can then still wait 15 seconds for the app's log.
	checkUntil = 4*time.Minute + 30*time.Second
	// checkUser is the name by which apps know the check. No link has such a label.
	checkUser = "link:(deployment check)"
	// disposableLinger keeps a session open until the leader has accepted the instance.
	disposableLinger = time.Minute
	// survivalTime is how long an app gets to notice the end of the session, and survivalPatience to respond again.
	survivalTime     = 300 * time.Millisecond
	survivalPatience = 5 * time.Second
)

// checkCode runs the code of an app that has responded, if its order has asked for that. judged is false if the app
// has stopped responding instead, so that its exit is the result.
func (r *readiness) checkCode(ctx context.Context, o *wire.Observed) (result appcheck.Result, judged bool) {
	began, left := time.Now(), checkUntil-time.Since(o.StartedAt)
	if o.Check == "" || left <= 0 {
		return result, true
	}
	scheme, path, _ := strings.Cut(o.Probe, ":")
	app := appcheck.App{
		URL:  scheme + "://localhost:" + strconv.Itoa(o.Port) + path,
		User: checkUser,
		Dial: func(ctx context.Context) (net.Conn, error) { return r.agent.engine.Dial(ctx, o.DockerID, o.Port) },
		Output: func(ctx context.Context) []string {
			lines, err := r.agent.engine.LastLines(ctx, o.DockerID, began, appcheck.OutputLines)
			if err != nil && ctx.Err() == nil {
				r.agent.logger.Warn("cannot read an app's log for its check", "container", o.Container, "error", err)
			}
			return lines
		},
	}
	if o.Check == wire.CheckDisposable {
		app.Linger = disposableLinger
	}
	running, cancel := context.WithTimeout(ctx, min(left, appcheck.Patience))
	defer cancel()
	result = appcheck.Run(running, app)
	return result, ctx.Err() == nil && (!result.Session || result.Failed() || r.survives(ctx, o))
}

// survives reports whether an app still responds, or is busy, a moment after its session has ended.
func (r *readiness) survives(ctx context.Context, o *wire.Observed) bool {
	if backoff.Sleep(ctx, survivalTime) != nil {
		return false
	}
	// An open port would not suffice: R accepts connections before it has handled the end of the session.
	asking, cancel := context.WithTimeout(ctx, survivalPatience)
	defer cancel()
	_, err := r.request(asking, o)
	return ctx.Err() == nil && (err == nil || asking.Err() != nil)
}
