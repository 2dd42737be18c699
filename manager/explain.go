package manager

import (
	"errors"
	"strings"

	"kiosc/manager/control/agents"
	"kiosc/proxy"
)

// causes say to the people who run an app why it gives no answer.
var causes = map[proxy.FailureKind]string{
	proxy.NoAnswer: "It has taken the request and gave no proper answer in HTTP/1.1. If it speaks HTTPS, or " +
		"HTTP/2 only as gRPC servers do, say so in the container's protocol.",
	proxy.Unready:     "It says itself that it isn't ready.",
	proxy.Unconnected: "Its Docker host could not connect to it.",
	proxy.Unreachable: "Its Docker host can't be reached.",
}

// explain says on error pages why an app gives no answer, to those who may read its log, and to others whom to ask.
func (m *Manager) explain(t proxy.Target, f proxy.Failure) string {
	if !t.MayKnow {
		return m.service.Apps.WhomToAsk(t.Container, t.User)
	}
	var refusal *agents.Refusal
	if errors.As(f.Cause, &refusal) {
		text := refusal.Error()
		text = strings.ToUpper(text[:1]) + text[1:]
		if len(refusal.Listening) == 0 {
			text += " It may still be starting."
		}
		return text
	}
	return causes[f.Kind]
}
