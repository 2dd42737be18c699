package apps

import (
	"sync"
	"time"

	"kiosc/cluster/state"
)

const (
	// maxOpened bounds the decisions that are kept. Others are made again for each request.
	maxOpened = 10_000
	// maxOpenedAge is how long decisions outlive unrelated changes. Only a new decision records that a session is in
	// use, so it must be far below people.MinSessionIdle.
	maxOpenedAge = 30 * time.Second
)

// version identifies the state and the reachability of the hosts. Both numbers only increase.
type version struct{ index, epoch uint64 }

// accessCache keeps what OpenApp has allowed, so that the many requests of one page, and the proxy's rechecks of open
// connections, are decided once. Refusals are not kept.
type accessCache struct {
	mu   sync.Mutex
	apps map[accessKey]openedApp
	// since and first are the time and the version at which apps was last emptied.
	since time.Time
	first version
}

type openedApp struct {
	App
	until time.Time
	at    version
	// topics cover everything that the decision has read. If there are none, any change invalidates it.
	topics []string
}

// topicsOf returns none for API tokens and share links, whose revocation has no topic, and for parameter values.
func topicsOf(v accessKey, app *App) []string {
	if v.api || app.UserUUID == "" || v.values != "" {
		return nil
	}
	return []string{state.TopicSite, state.TopicAccount(app.UserUUID), state.TopicUser(app.UserUUID),
		state.TopicProject(app.project), state.TopicContainer(app.Container)}
}

func (o *accessCache) get(store *state.Store, v accessKey, now version) (App, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	app, ok := o.apps[v]
	if ok && app.at != now {
		ok = app.at.epoch == now.epoch && app.topics != nil && time.Since(o.since) < maxOpenedAge &&
			store.UntouchedSince(app.at.index, app.topics...)
	}
	return app.App, ok && (app.until.IsZero() || app.until.After(time.Now()))
}

func (o *accessCache) put(v accessKey, at version, app App, until time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.apps == nil || at != o.first && (time.Since(o.since) >= maxOpenedAge || len(o.apps) >= maxOpened) {
		o.apps, o.since, o.first = make(map[accessKey]openedApp), time.Now(), at
	}
	if len(o.apps) < maxOpened {
		o.apps[v] = openedApp{app, until, at, topicsOf(v, &app)}
	}
}
