package gateway

import (
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/sharing"
	"kiosc/manager/service/timeline"
	"kiosc/proxy"
)

// Accessed records a request that reached an app.
func (g *Gateway) Accessed(t proxy.Target) {
	if !g.storesAddresses.Load() { // a level never falls, so most requests need no transaction
		g.storesAddresses.Store(g.hasReached(state.Level7))
	}
	if !g.storesAddresses.Load() {
		t.Address, t.PageLoad = "", false
	}
	g.Visits.NoteFrom(t.Container, t.User, t.Replica, t.Address, t.PageLoad)
}

// noteDenial records that a user with an account may not open an app.
func (g *Gateway) noteDenial(who proxy.Credentials, container string, refusal error) {
	if !timeline.IsDenial(refusal) || sharing.ForReview(who.Link) {
		return
	}
	var a auth.Actor
	var err error
	switch {
	case who.Token != "":
		a, err = g.Services.People.ByToken(who.Token)
	case who.App != "":
		a, err = g.Services.Apps.HolderOfCookie(who.App, container)
	default:
		a, err = g.Services.People.BySession(who.Session)
	}
	if err == nil {
		g.Services.Apps.NoteDenial(a.From(who.Address), container, apps.Visit, refusal)
	}
}
