package agent

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
)

// lookAgain is how often the managers to connect with are looked at without being woken.
const lookAgain = time.Second

// outagePatience is how long a manager may be unreachable before the log warns.
const outagePatience = time.Minute

var (
	errExpired = errors.New("this agent's certificate has expired")
	errEarly   = errors.New("this agent's certificate is not valid yet: this machine's clock is behind, or a " +
		"manager's clock was ahead")
)

// managerConns keeps a session with every manager.
type managerConns struct {
	agent   *Agent
	running sync.WaitGroup
	changed chan struct{} // has a value when the list has changed

	mu     sync.Mutex
	known  []wire.ManagerAddress            // all that a connected manager has told of
	told   map[string][]wire.ManagerAddress // manager → what it told last, of those that are connected
	ids    map[string]string                // address → node id of the manager found there
	claims map[string]*managerConn          // manager → the session that is with it, or about to be
	live   map[string]*managerConn          // of those, where the hello is done
	dials  map[string]context.CancelFunc    // address → ends its goroutine
}

func newManagerConns(a *Agent) *managerConns {
	l := &managerConns{
		agent:   a,
		changed: make(chan struct{}, 1),
		ids:     make(map[string]string),
		claims:  make(map[string]*managerConn),
		told:    make(map[string][]wire.ManagerAddress),
		live:    make(map[string]*managerConn),
		dials:   make(map[string]context.CancelFunc),
	}
	l.known = loadManagers(a.cfg.Dir, a.logger)
	return l
}

// run keeps the sessions until ctx ends.
func (l *managerConns) run(ctx context.Context) {
	defer l.running.Wait()
	tick := time.NewTicker(lookAgain)
	defer tick.Stop()
	for {
		l.reconcile(ctx)
		select {
		case <-l.changed:
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// reconcile dials what should be dialled and leaves what shouldn't.
func (l *managerConns) reconcile(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	want := l.wanted()
	for address, cancel := range l.dials {
		if !slices.Contains(want, address) {
			cancel()
			delete(l.dials, address)
		}
	}
	for _, address := range want {
		if l.dials[address] != nil {
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		l.dials[address] = cancel
		l.running.Add(1)
		go func() {
			defer l.running.Done()
			defer cancel()
			l.keep(ctx, address)
		}()
	}
}

// wanted lists the addresses to dial: those of the known managers, and the ones from the settings unless they lead to a
// manager that is known, and connected, by its own address. l.mu is held.
func (l *managerConns) wanted() []string {
	var want []string
	known := make(map[string]string) // id → address
	for _, m := range l.known {
		known[m.ID] = m.Address
		want = append(want, m.Address)
	}
	for _, address := range l.agent.cfg.Managers {
		id := l.ids[address]
		by, is := known[id]
		// A session by this address is not given up for the manager's own: there is no other yet.
		elsewhere := is && by != address && l.claims[id] != nil && l.claims[id].address == by
		gone := id != "" && !is && len(known) > 0 && len(l.live) > 0
		if !elsewhere && !gone && !slices.Contains(want, address) {
			want = append(want, address)
		}
	}
	return want
}

// addresses are those at which managers are, or may be, host:port.
func (l *managerConns) addresses() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := slices.Clone(l.agent.cfg.Managers)
	for _, m := range l.known {
		list = append(list, m.Address)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// keep has a session with the manager at an address, again and again.
func (l *managerConns) keep(ctx context.Context, address string) {
	var failed outage
	for failures := 1; ctx.Err() == nil; failures++ {
		if l.redundant(address) {
			failed, failures = outage{}, 0
			_ = backoff.Sleep(ctx, lookAgain)
			continue
		}
		began, admitted := time.Now(), false
		err := l.agent.session(ctx, address, func() { admitted = true })
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) >= goodSession {
			if failures = 1; admitted { // and not just a dial that timed out
				failed = outage{}
			}
		}
		own, now := l.agent.cfg.Credentials.Identity(), time.Now()
		switch { // managers don't say why they end such a connection
		case now.Before(own.Certificate.Leaf.NotBefore):
			err = errEarly
		case !own.Valid(now):
			err = errExpired
		}
		certificate := errors.Is(err, errEarly) || errors.Is(err, errExpired) || errors.Is(err, pki.ErrReplaced)
		if certificate {
			err = l.agent.rejoin(ctx, err)
		}
		var refused *refusal
		if errors.As(err, &refused) && refused.final {
			select {
			case l.agent.removed <- struct{}{}:
			default: // another manager has said so
			}
			return
		}
		if !errors.Is(err, errTwice) {
			if level, news := failed.note(err, certificate, time.Now()); news {
				l.agent.logger.Log(ctx, level, "cannot connect to a manager; retrying", "manager", address, "error",
					err)
			}
		}
		_ = backoff.Sleep(ctx, backoff.Jitter(retries.Delay(failures)))
	}
}

// outage is a series of failures to stay connected at one address.
type outage struct {
	since time.Time
	text  string // of the last logged failure
	level slog.Level
}

// note returns the log level of a failure, and whether it differs from the last one. A manager that restarts is no
// reason to warn, so only refusals and certificate problems do so immediately.
func (o *outage) note(err error, certificate bool, now time.Time) (level slog.Level, news bool) {
	if o.since.IsZero() {
		o.since = now
	}
	text := err.Error()
	if refused, ok := errors.AsType[*refusal](err); ok {
		text, level = refused.reason, slog.LevelError
	} else if certificate || now.Sub(o.since) >= outagePatience {
		level = slog.LevelWarn
	}
	news = text != o.text || level != o.level
	o.text, o.level = text, level
	return level, news
}

// redundant reports whether an address leads to a manager that has a session by another address.
func (l *managerConns) redundant(address string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := l.ids[address]
	for _, m := range l.known {
		if m.Address == address {
			if id = m.ID; l.claims[id] == nil {
				return false
			}
		}
	}
	return l.claims[id] != nil
}

// claim makes one the session with a manager, unless there is another.
func (l *managerConns) claim(id string, one *managerConn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ids[one.address] = id
	if l.claims[id] != nil {
		return false
	}
	l.claims[id] = one
	return true
}

func (l *managerConns) release(id string, one *managerConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.claims[id] == one {
		delete(l.claims, id)
		delete(l.live, id)
		delete(l.told, id)
	}
}

func (l *managerConns) up(id string, one *managerConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.live[id] = one
}

// any tells whether there is a session with a manager.
func (l *managerConns) any() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.live) > 0
}

// all returns the sessions.
func (l *managerConns) all() (list []*managerConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, one := range l.live {
		list = append(list, one)
	}
	return list
}

// learn takes the list of managers that one of them has told. One manager's word is enough for another one to be
// connected; it is left when no connected manager knows it any more, because one that was cut off tells old news.
func (l *managerConns) learn(from string, managers []wire.ManagerAddress) {
	if len(managers) == 0 {
		return
	}
	l.mu.Lock()
	l.told[from] = managers
	known := slices.Clone(managers)
	for _, id := range slices.Sorted(maps.Keys(l.told)) {
		for _, m := range l.told[id] {
			if !slices.ContainsFunc(known, func(k wire.ManagerAddress) bool { return k.ID == m.ID }) {
				known = append(known, m)
			}
		}
	}
	slices.SortFunc(known, func(a, b wire.ManagerAddress) int { return strings.Compare(a.ID, b.ID) })
	same := slices.Equal(l.known, known)
	l.known = known
	l.mu.Unlock()
	if same {
		return
	}
	if err := saveManagers(l.agent.cfg.Dir, known); err != nil {
		l.agent.logger.Warn("cannot save the list of managers", "error", err)
	}
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// sessions returns the sessions of all live connections.
func (l *managerConns) sessions() (list []*wire.Session) {
	for _, conn := range l.all() {
		list = append(list, conn.session)
	}
	return list
}

// addressOf returns the address at which a manager is connected, or "".
func (l *managerConns) addressOf(manager string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if conn := l.live[manager]; conn != nil {
		return conn.address
	}
	return ""
}
