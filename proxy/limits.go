package proxy

import (
	"cmp"
	"net/http"
	"sync"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/msg"
)

// Limits bound what one app gets through this server, so that a flood to one
// leaves the others and its host alone.
type Limits struct {
	// Requests is how many a second, in the long run; twice as many may come at
	// once after a quiet second. More wait for their turn, for up to ten
	// seconds: browsers don't ask again for a part of a page that was refused.
	// 0 for no limit.
	Requests int
	// Streams is how many exchanges may be open at a time: requests that are
	// being answered, event streams, WebSockets. 0 for no limit.
	Streams int
	// Answer is how long an app may think before the first byte of its answer,
	// and how long it may leave a piece of the request unread. Once the answer
	// has begun, there is no limit. 0 for ten minutes.
	Answer time.Duration
}

// answerTime is how long an app may take for its answer.
func (s *Server) answerTime() time.Duration { return cmp.Or(s.cfg.Limits().Answer, answerTimeout) }

// loads are what all apps have to do at the moment.
type loads struct {
	limit time.Duration // how long a request waits for its turn

	mu sync.Mutex
	of map[string]*load
}

// load is what one app has to do.
type load struct {
	streams int
	tokens  float64 // requests that may come at once
	at      time.Time
}

// maxTurn is how long a request waits for its turn.
const maxTurn = 10 * time.Second

// enter counts an exchange in, unless it is one too many: then it returns the
// status that says so, else 0 and how long the request has to wait.
func (l *loads) enter(container string, max Limits, now time.Time) (status int, turn time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	app := l.of[container]
	if app == nil {
		if l.of == nil {
			l.of = map[string]*load{}
		}
		app = &load{tokens: float64(max.burst()), at: now}
		l.of[container] = app
	}
	if max.Streams > 0 && app.streams >= max.Streams {
		return http.StatusServiceUnavailable, 0
	}
	if max.Requests > 0 {
		app.tokens = min(app.tokens+now.Sub(app.at).Seconds()*float64(max.Requests), float64(max.burst()))
		app.at = now
		if app.tokens < 1 {
			turn = time.Duration((1 - app.tokens) / float64(max.Requests) * float64(time.Second))
		}
		if turn > l.limit {
			return http.StatusTooManyRequests, 0
		}
		app.tokens-- // below 0 while others wait
	}
	app.streams++
	return 0, turn
}

// admit counts a request in when it is its turn. Its caller counts it out again
// where there was no refusal.
func (s *Server) admit(c *client, req *request, t Target, v authorization) *answer {
	status, turn := s.loads.enter(t.Instance, s.cfg.Limits(), time.Now())
	if status == 0 && turn == 0 {
		return nil
	}
	s.failed(c, t, v, errTooMany[status], false)
	if status != 0 {
		return busyApp(req, t, status)
	}
	if backoff.Sleep(c.run.ctx, turn) != nil {
		s.loads.leave(t.Instance)
		return cutOff(req)
	}
	return nil
}

// errTooMany says why a request waits, or is refused with a status.
var errTooMany = map[int]error{
	0:                             tooMany("request rate limit exceeded; requests are delayed"),
	http.StatusTooManyRequests:    tooMany("request rate limit exceeded for too long; some requests were rejected"),
	http.StatusServiceUnavailable: tooMany("limit of concurrent requests and streams exceeded"),
}

type tooMany string

func (e tooMany) Error() string { return string(e) }

// refill is after how long a quiet app may be forgotten.
const refill = 2 * time.Second

func (m Limits) burst() int { return 2 * m.Requests }

func (l *loads) leave(container string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.of[container].streams--
}

// forget drops the apps that nobody uses.
func (l *loads) forget(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for container, app := range l.of {
		if app.streams == 0 && now.Sub(app.at) >= refill {
			delete(l.of, container)
		}
	}
}

// busyApp is the answer to a request that is one too many.
func busyApp(req *request, t Target, status int) *answer {
	title := titleOf(t)
	if status == http.StatusTooManyRequests {
		a := failure(req, status,
			msg.New("%s has exceeded its request rate limit. Try again in a moment.", title))
		a.header.Set("Retry-After", "1")
		return a
	}
	a := failure(req, status, msg.New("%s has reached its connection limit. Try again in a moment, or close other "+
		"tabs that have it open.", title))
	a.header.Set("Retry-After", "5")
	return a
}
