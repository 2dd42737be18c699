package notices

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/external/mail"
	"kiosc/manager/service/site"
)

// Node makes commands part of the state and has the state.
type Node interface {
	Leading() bool
	Propose(ctx context.Context, c state.Command) (any, error)
	Store() *state.Store
}

// Mailer sends mails. Its methods end within ctx, or some seconds.
type Mailer interface {
	Send(ctx context.Context, message mail.Message) error
}

// Pace says how long things wait. The zero value has the defaults.
type Pace struct {
	// Gather is how long after a notice the mail with it is sent, so that it has also what comes with it, and Pause how
	// long after a mail the next one to the same user is.
	Gather, Pause time.Duration
	// Retry is the wait after a first failure to send; it doubles with each further one.
	Retry time.Duration
	// Look is how often the leader looks for concerns, and Over how long one must be away to be over: what comes and
	// goes is one concern. Both also apply to the outages of apps.
	Look, Over time.Duration
}

var defaults = Pace{Gather: time.Minute, Pause: 5 * time.Minute, Retry: 5 * time.Second, Look: 10 * time.Second,
	Over: 10 * time.Minute}

const (
	// longestRetry bounds the wait between two tries.
	longestRetry = 10 * time.Minute
	// stale is how long it is tried to send a notice. Pages keep it.
	stale = 3 * 24 * time.Hour
)

// SenderConfig is what a Sender works with.
type SenderConfig struct {
	Node    Node
	Mail    Mailer // nil for no mails
	Webhook WebhookConfig
	// Address is that of Config.
	Address string
	// Concerns finds what administrators should look at.
	Concerns func(ctx context.Context) ([]site.Concern, error)
	// Zone is where the day begins for those who want one mail a day; nil for time.Local.
	Zone   *time.Location
	Pace   Pace
	Logger *slog.Logger
}

// Sender sends notices, and gives notice of concerns. It is for the leader alone.
type Sender struct {
	cfg SenderConfig

	mu      sync.Mutex
	trouble map[string]msg.Text // why notices can't be sent, in a sentence, by the way; empty for none
}

// NewSender makes a Sender.
func NewSender(cfg SenderConfig) *Sender {
	pace := &cfg.Pace
	for _, p := range []struct{ to, byDefault *time.Duration }{
		{&pace.Gather, &defaults.Gather}, {&pace.Pause, &defaults.Pause},
		{&pace.Retry, &defaults.Retry}, {&pace.Look, &defaults.Look}, {&pace.Over, &defaults.Over},
	} {
		if *p.to == 0 {
			*p.to = *p.byDefault
		}
	}
	if cfg.Zone == nil {
		cfg.Zone = time.Local
	}
	return &Sender{cfg: cfg, trouble: make(map[string]msg.Text)}
}

// Lead works until ctx ends.
func (s *Sender) Lead(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	watch := &watch{Sender: s, since: make(map[string]time.Time), gone: make(map[string]time.Time)}
	mails := &mails{Sender: s, last: make(map[string]time.Time), retries: make(map[string]retry)}
	hook := &hook{Sender: s, client: newClient()}
	outages := &outages{Sender: s, up: make(map[string]uptime)}
	for _, work := range []func(context.Context) (again time.Duration, err error){watch.look, outages.look, mails.send,
		hook.post} {
		running.Go(func() { s.repeat(ctx, work) })
	}
}

// idle is how long a part sleeps that has nothing to do.
const idle = time.Hour

// repeat has a part work when there are new notices, and when it has asked for it.
func (s *Sender) repeat(ctx context.Context, work func(context.Context) (again time.Duration, err error)) {
	changed, stop := s.cfg.Node.Store().Watch(state.TopicNotices)
	defer stop()
	for {
		again, err := work(ctx)
		if err != nil {
			if ctx.Err() != nil {
				return
			}
			s.cfg.Logger.Warn("processing notifications failed", "error", err)
			again = longestRetry / 10
		}
		timer := time.NewTimer(again)
		select {
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
		if ctx.Err() != nil {
			return
		}
	}
}

// retry is when to try again, and how often that has failed.
type retry struct {
	at     time.Time
	failed int
}

// fail notes one more failure.
func (r *retry) fail(first time.Duration) {
	r.failed++
	r.at = time.Now().Add(backoff.Policy{First: first, Max: longestRetry}.Delay(r.failed))
}

// The ways to send notices, as administrators are told of them.
const (
	byMail    = "by email"
	byWebhook = "to the webhook"
)

// note keeps why notices can't be sent in a way; nil where they can.
func (s *Sender) note(way msg.Text, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.trouble[way.String()] = ""; err != nil {
		s.trouble[way.String()] = msg.New("Notifications cannot be sent %s: %s.", way, err)
	}
}

// troubleKey begins the keys of the Sender's own concerns.
const troubleKey = "notices "

// Undelivered says why the last email or webhook delivery has failed. Only the leader sends, so other managers know of
// it once administrators have been notified.
func (s *Sender) Undelivered() (list []site.Concern, err error) {
	if s.cfg.Node.Leading() {
		return s.troubles(), nil
	}
	err = s.cfg.Node.Store().View(func(tx *state.Tx) error {
		known, err := tx.Concerns()
		for _, c := range known {
			if strings.HasPrefix(c.Key, troubleKey) {
				list = append(list, site.Concern{Key: c.Key, Text: msg.Stored(c.Text, c.TextMsg)})
			}
		}
		return err
	})
	return list, err
}

// troubles are concerns of the Sender's own: what can't be sent in one way may reach administrators in another.
func (s *Sender) troubles() (list []site.Concern) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, way := range []string{byMail, byWebhook} {
		if text := s.trouble[way]; text != "" {
			list = append(list, site.Concern{Key: troubleKey + way, Text: text, Patience: s.cfg.Pace.Over})
		}
	}
	return list
}

// lastWords is how long what has begun may go on when this manager no longer leads.
const lastWords = 5 * time.Second

// finishing is for sending something and noting that: it ends a while after ctx, so that the next leader doesn't send
// the same again.
func finishing(ctx context.Context) (context.Context, context.CancelFunc) {
	going, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(lastWords, cancel) })
	return going, func() { stop(); cancel() }
}

// sent notes that notices of a user need not be sent any more.
func (s *Sender) sent(ctx context.Context, user string, numbers []uint64, dropped int) error {
	if len(numbers)+dropped == 0 {
		return nil
	}
	_, err := s.cfg.Node.Propose(ctx, &state.NoticesSent{User: user, Numbers: numbers, Dropped: dropped})
	return err
}
