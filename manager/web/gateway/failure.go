package gateway

import (
	"context"
	"errors"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/control/agents"
	"kiosc/manager/control/visits"
	"kiosc/proxy"
)

const redialTimeout = 5 * time.Second

// causes say to the people who run an app why it gives no answer.
var causes = map[proxy.FailureKind]msg.Text{
	proxy.NoAnswer: "It accepted the connection but did not send a valid HTTP/1.1 response. Check its log for a " +
		"crash. If every request fails and it uses HTTPS, or only HTTP/2 as gRPC servers do, change the app's " +
		"protocol.",
	proxy.Unready:     "It reports that it is not ready.",
	proxy.Unconnected: "Its Docker host could not connect to it.",
	proxy.Unreachable: "Its Docker host is unreachable.",
}

// Explain says on error pages why an app gives no answer, to those who may read its log, and to others whom to ask.
// Everyone learns of an unreachable host.
func (g *Gateway) Explain(t proxy.Target, f proxy.Failure) msg.Text {
	if text := g.Services.Apps.Outage(t.Instance, t.User); text != "" {
		return text
	}
	if !t.MayKnow {
		return g.Services.Apps.WhomToAsk(t.Container, t.User)
	}
	var refusal *agents.Refusal
	if errors.As(f.Cause, &refusal) {
		text := msg.OfError(refusal)
		text = msg.Capitalize(text)
		if len(refusal.Listening) == 0 {
			text = msg.New("%s It may still be starting.", text)
		}
		return text
	}
	if f.Kind == proxy.NoAnswer && g.hasStopped(t) {
		return "It stopped while handling the request, for example because it crashed or ran out of memory. Check " +
			"its status and its log."
	}
	return causes[f.Kind]
}

// hasStopped tells an exit, whose report arrives only after the error page was sent, from a wrong protocol. Only the
// Docker host's answer is evidence of one.
func (g *Gateway) hasStopped(t proxy.Target) bool {
	ctx, cancel := context.WithTimeout(context.Background(), redialTimeout)
	defer cancel()
	t.TLS, t.H2C = false, false
	conn, err := g.Dialer.Dial(ctx, t)
	if err == nil {
		conn.Close()
	}
	return err != nil && !errors.Is(err, proxy.ErrUnreachable)
}

// Remedy leads the visitors of an app whose volumes are on an unreachable host to the lobby, which lists them with
// their snapshots. site is the site's URL, if it is known.
func (g *Gateway) Remedy(site string) func(proxy.Target) (link string, label msg.Text) {
	return func(t proxy.Target) (link string, label msg.Text) {
		if state.CameByLink(t.User) || !g.Services.Apps.VolumesUnreachable(t.Instance) {
			return "", ""
		}
		return site + "/containers/proxy/lobby/" + t.Container, "Show the app's volumes and snapshots"
	}
}

// failures maps what the proxy finds out to what the logs of containers tell.
var failures = map[proxy.FailureKind]state.AccessFailure{
	proxy.Refused:     state.AppRefused,
	proxy.Late:        state.AppLate,
	proxy.NoAnswer:    state.AppNoAnswer,
	proxy.Unconnected: state.AppUnconnected,
	proxy.Unreachable: state.HostUnreachable,
	proxy.Limited:     state.AppLimited,
}

// Failed has the log of a container tell that somebody got no answer of its app. Of an app that refuses
// connections the cause is where it listens, which managers of earlier feature levels don't know as that.
func (g *Gateway) Failed(t proxy.Target, f proxy.Failure) {
	cause := f.Cause
	if f.Kind == proxy.Refused {
		cause = nil
		var refusal *agents.Refusal
		// Earlier levels cannot store the cause of a refusal.
		if errors.As(f.Cause, &refusal) && (len(refusal.Listening) > 0 || refusal.Unknown) &&
			g.hasReached(state.Level3) {
			cause = refusal
		}
	}
	g.Visits.Failed(visits.Failure{
		Container: t.Container,
		User:      t.User,
		Reason:    failures[f.Kind],
		Cause:     cause,
		Waiting:   f.Waiting,
	})
}

func (g *Gateway) hasReached(level state.FeatureLevel) (reached bool) {
	err := g.Store.View(func(tx *state.Tx) error {
		reached = tx.FeatureLevel() >= level
		return nil
	})
	return err == nil && reached
}

// Misrouted records that an app's page requested a URL outside the app's path prefix.
func (g *Gateway) Misrouted(container, user, request string) {
	g.Visits.Failed(visits.Failure{
		Container: container,
		User:      user,
		Reason:    state.AppMisrouted,
		Cause:     errors.New(request),
	})
}
