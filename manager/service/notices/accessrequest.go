package notices

import (
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// accessRights are the permissions needed to see the notices about access requests. That for a request is the one of
// its timeline event, which owners and delegates also have in a project of an upstream site.
var accessRights = map[state.NoticeKind]auth.Right{
	state.NoticeAccessRequested: auth.ViewClassified,
	state.NoticeAccessApproved:  auth.ViewContainer,
}

// accessWords returns the title, text and page of such a notice. It omits the requester's message, so that nobody can
// make the site email a text of their choice.
func accessWords(n *state.Notice, p *state.Project) (title, text msg.Text, page string) {
	switch {
	case n.Kind == state.NoticeAccessApproved && n.Container != "":
		return msg.New("Access to %s was approved", n.About),
			msg.New("%s can now open %s in %s.", n.Visitor, n.About, p.Title), "/containers/proxy/lobby/" + n.Container
	case n.Kind == state.NoticeAccessApproved:
		return msg.New("Access to %s was approved", p.Title),
			msg.New("%s is now a member of %s.", n.Visitor, p.Title), "/project/" + p.ID
	}
	title = msg.New("%s requests access to %s", n.Visitor, p.Title)
	text = msg.New("%s requests access to %s.", n.Visitor, p.Title)
	if n.Container != "" {
		text = msg.New("%s requests access to %s in %s.", n.Visitor, n.About, p.Title)
	}
	if p.Upstream {
		return title, join(text, "To approve the request, add the user on the upstream SODAR site."), "/timeline/" + p.ID
	}
	return title, join(text, "Approve or decline the request on the Members page."), "/project/members/" + p.ID
}
