package gateway

import (
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/service/people"
	"kiosc/manager/service/sharing"
	"kiosc/manager/service/versions"
	"kiosc/proxy"
)

// strangerDenial refuses someone without access to an app, which may be a withdrawn or a public version.
func (g *Gateway) strangerDenial(who proxy.Credentials, container string, refusal error) error {
	var a auth.Actor // anonymous without a valid credential
	if who.Token != "" {
		a, _ = g.Services.People.ByToken(who.Token)
	} else if !sharing.ForReview(who.Link) {
		a, _ = g.Services.People.BySession(who.Session)
	}
	switch gone, err := g.Services.Sharing.Withdrawal(a.From(who.Address), container); {
	case err != nil:
		return err
	case gone != nil:
		return &proxy.Denial{Kind: proxy.Gone, Message: gone.Text(), Page: versions.Path(container)}
	case who.Token == "" && fault.CodeOf(refusal) == fault.NotFound && g.Services.Sharing.IsPublic(container):
		return denial(people.ErrNotLoggedIn) // the way to the login leads to the version's landing page
	case fault.CodeOf(refusal) == fault.NotFound && g.requester(who, container).HasAccount:
		// Without access, the lobby has the form to request it.
		lobby := proxy.Prefix + "lobby/" + container
		return &proxy.Denial{Kind: proxy.NoAccess, Message: msg.OfError(refusal), Page: lobby}
	}
	return denial(refusal)
}
