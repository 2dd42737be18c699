package agent

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"kiosc/cluster/wire"
)

const (
	// An app that answers is asked every beatEvery, one that doesn't every silentEvery, or while it is young every
	// youngEvery, because people wait for it.
	beatEvery   = 15 * time.Second
	silentEvery = 5 * time.Second
	youngEvery  = time.Second
	youngFor    = 2 * time.Minute
	// beatTimeout bounds one question.
	beatTimeout = 5 * time.Second
	// missedBeats is how many questions in a row an app must have failed to answer to count as not answering.
	missedBeats = 2
	// beatsAtOnce bounds the questions that are under way.
	beatsAtOnce = 16
)

// heartbeats asks the apps that have a heartbeat URL, each at its own Docker container and nowhere else, whether they
// answer. Replicas without one are asked until their first answer.
type heartbeats struct {
	agent *Agent
	every time.Duration // beatEvery, but in tests
	slots chan struct{}
	poked chan struct{}
	all   sync.WaitGroup

	mu sync.Mutex
	of map[string]*heartbeat // Docker id → what is known
}

// heartbeat is one app.
type heartbeat struct {
	container, path string
	port            int
	scheme          string
	silent, asking  bool
	once            bool // nothing is asked after the first answer
	missed          int
	since, due      time.Time
}

func newHeartbeats(a *Agent) *heartbeats {
	return &heartbeats{
		agent: a,
		every: beatEvery,
		slots: make(chan struct{}, beatsAtOnce),
		poked: make(chan struct{}, 1),
		of:    make(map[string]*heartbeat),
	}
}

// tell completes what Docker says of a Docker container: whether its app answers. One that was started a while ago, by
// an agent before this, is taken to answer until it is found not to. So is one that such an agent has suspended.
func (h *heartbeats) tell(o *wire.Observed) {
	text, once := strings.CutPrefix(o.Heartbeat, wire.HeartbeatOnce)
	scheme, port, path, ok := cutBeat(text)
	h.mu.Lock()
	defer h.mu.Unlock()
	if !ok || o.State != "running" {
		delete(h.of, o.DockerID)
		o.Silent = false
		return
	}
	one := h.of[o.DockerID]
	if one == nil {
		one = &heartbeat{
			container: o.Container,
			path:      path,
			port:      port,
			scheme:    scheme,
			since:     time.Now(),
			silent:    time.Since(o.StartedAt) < youngFor && !h.agent.suspender.Suspended(o.DockerID),
			once:      once,
		}
		h.of[o.DockerID] = one
	}
	o.Silent = one.silent
}

// cutBeat reads wire.Observed.Heartbeat, without wire.HeartbeatOnce.
func cutBeat(text string) (scheme string, port int, path string, ok bool) {
	text, secure := strings.CutPrefix(text, wire.HeartbeatTLS)
	number, _, found := strings.Cut(text, "/")
	port, err := strconv.Atoi(number)
	return map[bool]string{true: "https", false: "http"}[secure], port, text[len(number):], found && err == nil
}

// run asks until ctx ends.
func (h *heartbeats) run(ctx context.Context) {
	defer h.all.Wait()
	tick := time.NewTicker(youngEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			h.askDue(ctx)
		case <-h.poked:
			h.askDue(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// askNow spares visitors the next tick, after an app has opened its port.
func (h *heartbeats) askNow(dockerID string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if one := h.of[dockerID]; one != nil && one.silent {
		one.due = time.Time{}
		select {
		case h.poked <- struct{}{}:
		default:
		}
	}
}

func (h *heartbeats) askDue(ctx context.Context) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, one := range h.of {
		if one.asking || one.once && !one.silent || time.Now().Before(one.due) || h.agent.engine.Frozen(id) {
			continue
		}
		select {
		case h.slots <- struct{}{}:
		default:
			return // the next tick
		}
		one.asking = true
		h.all.Add(1)
		go func() {
			defer h.all.Done()
			defer func() { <-h.slots }()
			h.settle(ctx, id, one, h.answers(ctx, id, one))
		}()
	}
}

// answers asks once. Any answer is one that isn't a fault of the server.
func (h *heartbeats) answers(ctx context.Context, dockerID string, one *heartbeat) bool {
	ctx, cancel := context.WithTimeout(ctx, beatTimeout)
	defer cancel()
	client := http.Client{
		Transport: &http.Transport{
			DisableKeepAlives: true,
			TLSClientConfig:   appTLS,
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return h.agent.engine.Dial(ctx, dockerID, one.port)
			},
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	address := one.scheme + "://" + net.JoinHostPort("localhost", strconv.Itoa(one.port)) + one.path
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return false
	}
	request.Header.Set("User-Agent", "kiosc-heartbeat")
	answer, err := client.Do(request)
	if err != nil {
		return false
	}
	answer.Body.Close()
	return one.once || answer.StatusCode < http.StatusInternalServerError
}

// settle takes an answer, and tells the leader where it changes something.
func (h *heartbeats) settle(ctx context.Context, dockerID string, one *heartbeat, answered bool) {
	h.mu.Lock()
	before := one.silent
	one.asking = false
	if answered {
		one.missed, one.silent = 0, false
	} else if !h.agent.engine.Frozen(dockerID) {
		one.missed++
		one.silent = one.silent || one.missed >= missedBeats
	}
	wait := h.every
	switch {
	case one.silent && time.Since(one.since) < youngFor, !one.silent && one.missed > 0:
		wait = youngEvery
	case one.silent:
		wait = silentEvery
	}
	one.due = time.Now().Add(wait)
	changed := one.silent != before && h.of[dockerID] == one
	h.mu.Unlock()
	if !changed || ctx.Err() != nil {
		return
	}
	if err := h.agent.observe(ctx, one.container, dockerID); err != nil && ctx.Err() == nil {
		h.agent.logger.Debug("cannot report an app's heartbeat status", "container", one.container, "error", err)
	}
}
