package gateway

import (
	"kiosc/manager/service/apps"
	"kiosc/manager/service/sharing"
	"kiosc/proxy"
)

// Identify gives the proxy's error pages the user's language and a link back to the site. Reviewers get no link,
// because the site's pages name the institute. Neither do clients without valid credentials, who may be reviewers.
// site is the site's URL, if it is known.
func (g *Gateway) Identify(site string) func(proxy.Credentials, string) proxy.Sender {
	return func(who proxy.Credentials, container string) proxy.Sender {
		switch r := g.requester(who, container); {
		case r.SeesContainer:
			return proxy.Sender{
				Language:  r.Language,
				Back:      site + "/containers/detail/" + container,
				BackLabel: "View app details",
			}
		case r.Known:
			return proxy.Sender{
				Language:  r.Language,
				Back:      site + "/",
				BackLabel: "Go to the home page",
			}
		}
		return proxy.Sender{}
	}
}

// requester selects the credential in the same order as open.
func (g *Gateway) requester(who proxy.Credentials, container string) apps.Requester {
	switch {
	case who.Token != "" || sharing.ForReview(who.Link):
		return apps.Requester{}
	case who.App != "":
		return g.Services.Apps.RequesterByCookie(who.App, container, who.Address)
	}
	if r := g.Services.Apps.RequesterOf(who.Session, container, who.Address); r.Known {
		return r
	}
	return g.Services.Apps.RequesterOf(who.Link, container, who.Address)
}
