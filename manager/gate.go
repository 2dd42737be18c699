package manager

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/agents"
	"kiosc/manager/control/visits"
	"kiosc/manager/node/health"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/sharing"
	"kiosc/manager/web/h2c"
	"kiosc/proxy"
)

// gate lets the proxy ask service who may see which app.
type gate struct{ service *service.Services }

// denials maps what service says to what the proxy answers.
var denials = map[fault.Code]proxy.DenialKind{
	fault.Unauthenticated: proxy.NotLoggedIn,
	fault.Forbidden:       proxy.NoAccess,
	fault.NotFound:        proxy.NoAccess,
	fault.Conflict:        proxy.NotRunning,
	fault.Unavailable:     proxy.Unavailable,
	fault.TooMany:         proxy.Unavailable,
}

func (g gate) Authorize(_ context.Context, who proxy.Credentials, container string) (proxy.Target, error) {
	app, err := g.open(who, container)
	if err != nil {
		return proxy.Target{}, denial(err)
	}
	return targetOf(&app), nil
}

// targetOf is an app as the proxy knows it.
func targetOf(app *apps.App) proxy.Target {
	return proxy.Target{
		Container:  app.Container,
		Instance:   app.Instance,
		Replica:    app.Replica,
		DockerID:   app.DockerID,
		Node:       app.Node,
		Port:       app.Port,
		TLS:        app.TLS,
		H2C:        app.H2C,
		User:       app.User,
		UserUUID:   app.UserUUID,
		Role:       app.Role,
		Email:      app.Email,
		Anonymous:  app.Anonymous,
		ShinyProxy: app.ShinyProxy,
		Title:      app.Title,
		MayKnow:    app.MayKnow,
		MayRestart: app.MayRestart,
		Own:        app.Own,
		Language:   app.Language,
		Timed:      app.Role == apps.Superuser,
		KeepPrefix: app.KeepPrefix,
		Cookie:     app.Cookie,
		CookieLife: app.CookieLife,
	}
}

// open decides by whatever the request shows of its sender. A login goes before a link, except one for a review: who
// has come by that stays unknown, also with a login.
func (g gate) open(who proxy.Credentials, container string) (apps.App, error) {
	byLink := func() (apps.App, error) { return g.service.Apps.OpenApp(who.Link, "", container, who.Address) }
	if who.Token != "" || who.App == "" && who.Link == "" {
		return g.service.Apps.OpenApp(who.Session, who.Token, container, who.Address)
	}
	if who.App != "" {
		return g.service.Apps.OpenAppByCookie(who.App, container, who.Address)
	}
	if sharing.ForReview(who.Link) {
		if app, err := byLink(); !isStranger(err) {
			return app, err
		}
	}
	app, err := g.service.Apps.OpenApp(who.Session, "", container, who.Address)
	if isStranger(err) {
		if linked, linkErr := byLink(); !isStranger(linkErr) {
			return linked, linkErr
		}
	}
	return app, err
}

// isStranger tells whether somebody was refused who has no access to an app, and may have it by a link.
func isStranger(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.Unauthenticated || code == fault.NotFound
}

func (g gate) Redeem(ctx context.Context, code, container,
	browser string) (cookie string, life time.Duration, err error) {
	cookie, life, err = g.service.Apps.UseAppCode(ctx, code, container, browser)
	return cookie, life, denial(err)
}

// denial is an error of service as the proxy knows it.
func denial(err error) error {
	var refused *fault.Error
	if kind, known := denials[fault.CodeOf(err)]; known && errors.As(err, &refused) {
		d := &proxy.Denial{Kind: kind, Message: refused.Message}
		var vacancy *apps.Vacancy
		if errors.As(err, &vacancy) {
			d.Take = vacancy.Take
		}
		return d
	}
	return err
}

// dialer lets the proxy reach containers through the agents' sessions.
type dialer struct {
	hub    *agents.Hub
	health *health.Health
}

func (d dialer) Dial(ctx context.Context, t proxy.Target) (net.Conn, error) {
	conn, err := d.hub.Dial(ctx, t.Node, wire.ProxyHeader{
		Container:  t.Instance,
		DockerID:   t.DockerID,
		Port:       t.Port,
		TLS:        t.TLS,
		Leaderless: d.health.Leaderless(),
		Request:    t.Request.String(),
	})
	switch {
	case errors.Is(err, agents.ErrRefused):
		return nil, fmt.Errorf("%w: %w", proxy.ErrRefused, err)
	case err != nil && !agents.IsAnswer(err):
		return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	}
	if err == nil && t.H2C {
		return h2c.Over(conn), nil
	}
	return conn, err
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

// noteFailure has the log of a container tell that somebody got no answer of its app. Of an app that refuses
// connections the cause is where it listens, which managers of earlier feature levels don't know as that.
func (m *Manager) noteFailure(t proxy.Target, f proxy.Failure) {
	cause := f.Cause
	if f.Kind == proxy.Refused {
		cause = nil
		var refusal *agents.Refusal
		if errors.As(f.Cause, &refusal) && len(refusal.Listening) > 0 && m.hasReached(state.RefusalsExplained) {
			cause = refusal
		}
	}
	m.accesses.Failed(visits.Failure{
		Container: t.Container,
		User:      t.User,
		Reason:    failures[f.Kind],
		Cause:     cause,
		Waiting:   f.Waiting,
	})
}

func (m *Manager) hasReached(level state.FeatureLevel) (reached bool) {
	err := m.store.View(func(tx *state.Tx) error {
		reached = tx.FeatureLevel() >= level
		return nil
	})
	return err == nil && reached
}
