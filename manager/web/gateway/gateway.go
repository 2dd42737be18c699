// Package gateway connects the proxy, which knows neither users nor state, to the rest of the manager. It asks the
// services who may open an app, dials apps through the agents, and records and explains failed requests.
//
// Invariants:
//   - The services make every access decision. This package only selects the credential and translates the result.
//   - Only visitors who may read an app's log see why it failed, unless its host is unreachable.
//   - A screenshot's secret opens one app, through a loopback listener that exists for that screenshot only.
package gateway

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/control/visits"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/sharing"
	"kiosc/proxy"
)

// Gateway authorizes requests for apps and handles their failures.
type Gateway struct {
	Services *service.Services
	Store    *state.Store
	Visits   *visits.Tracker
	Dialer   proxy.Dialer

	storesAddresses atomic.Bool
}

// denials maps what service says to what the proxy answers.
var denials = map[fault.Code]proxy.DenialKind{
	fault.Unauthenticated: proxy.NotLoggedIn,
	fault.Forbidden:       proxy.NoAccess,
	fault.NotFound:        proxy.NoAccess,
	fault.Conflict:        proxy.NotRunning,
	fault.Unavailable:     proxy.Unavailable,
	fault.TooMany:         proxy.Unavailable,
}

// Authorize implements proxy.Gate.
func (g *Gateway) Authorize(_ context.Context, who proxy.Credentials, container string) (proxy.Target, error) {
	app, err := g.open(who, container)
	g.noteDenial(who, container, err)
	if isStranger(err) {
		return proxy.Target{}, g.strangerDenial(who, container, err)
	}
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
		Failover:   failoverOf(app),
	}
}

// failover implements proxy.Failover.
type failover struct{ *apps.Failover }

func failoverOf(app *apps.App) proxy.Failover {
	if app.Failover == nil {
		return nil
	}
	return failover{app.Failover}
}

func (f failover) Next() (proxy.Target, bool) {
	app, ok := f.Failover.Next()
	return targetOf(&app), ok
}

// open decides by whatever the request shows of its sender. A login goes before a link, except one for a review: who
// has come by that stays unknown, also with a login.
func (g *Gateway) open(who proxy.Credentials, container string) (apps.App, error) {
	by := func(session, token string) (apps.App, error) {
		return g.Services.Apps.OpenAppWith(session, token, container, who.Address, who.Query)
	}
	if who.Token != "" || who.App == "" && who.Link == "" {
		return by(who.Session, who.Token)
	}
	if who.App != "" {
		return g.Services.Apps.OpenAppByCookie(who.App, container, who.Address, who.Query)
	}
	if sharing.ForReview(who.Link) {
		if app, err := by(who.Link, ""); !isStranger(err) {
			return app, err
		}
	}
	app, err := by(who.Session, "")
	if isStranger(err) {
		if linked, linkErr := by(who.Link, ""); !isStranger(linkErr) {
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

// Redeem implements proxy.Redeemer.
func (g *Gateway) Redeem(ctx context.Context, code, container,
	browser string) (cookie string, life time.Duration, err error) {
	cookie, life, err = g.Services.Apps.UseAppCode(ctx, code, container, browser)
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
		var detour *apps.Detour
		if errors.As(err, &detour) {
			if d.Query = detour.Query; detour.Question {
				d.Kind = proxy.Question
			}
		}
		return d
	}
	return err
}
