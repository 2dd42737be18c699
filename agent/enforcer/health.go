package enforcer

import (
	"sync"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

// patience is how long a check may keep failing until that counts as a problem, for which the leader stops the
// restricted apps. The previous rules stay in force meanwhile.
const patience = 25 * time.Second

// The checks that enforcement depends on: the rules that protect the host, the host's own routing rules, and the rules
// of the policies.
const (
	topicHost = iota
	topicRouting
	topicKernel
	topics
)

type health struct {
	mu     sync.Mutex
	checks [topics]struct {
		passed  bool // ever
		err     error
		problem bool
		failing time.Time
	}
}

// report has no patience with a lasting error, unless the check has passed before.
func (h *health) report(topic int, err error, lasting bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := &h.checks[topic]
	if c.err == nil {
		c.failing = time.Now()
	}
	c.err, c.passed = err, c.passed || err == nil
	c.problem = err != nil && (lasting && !c.passed || time.Since(c.failing) > patience)
}

// ReportHost takes the result of writing the rules that protect the host, without which no policy holds. An error
// is lasting if another attempt is unlikely to help.
func (e *Enforcer) ReportHost(err error, lasting bool) { e.health.report(topicHost, err, lasting) }

// Status reports whether this host enforces policies.
func (e *Enforcer) Status() wire.EgressStatus {
	h := &e.health
	h.mu.Lock()
	defer h.mu.Unlock()
	status := wire.EgressStatus{Verified: true}
	for _, c := range h.checks {
		if c.problem {
			return wire.EgressStatus{Problem: Problem(c.err)}
		}
		status.Verified = status.Verified && c.passed && c.err == nil
	}
	return status
}

// Problem returns a wire.EgressStatus.Problem.
func Problem(reason error) msg.Text {
	return msg.Truncate(msg.New("The Docker host cannot enforce egress policies: %s.", reason), wire.MaxWarning)
}
