package proxy

import "kiosc/cluster/msg"

// Sender is what the proxy's own pages need to know about the user who sees them. The zero value yields a neutral page
// in the browser's language.
type Sender struct {
	// Language is the user's language setting; empty for none.
	Language string
	// Back is the URL of a page of the site that the user can return to, and BackLabel the text of the link.
	Back      string
	BackLabel msg.Text
}

// sender identifies the user of a page, or of a probe, whose message a page displays. Other responses skip the lookup,
// because an overloaded app causes many of them.
func (s *Server) sender(a *answer, req *request) Sender {
	if s.cfg.Identify == nil || req.visit.container == "" || a.shown == nil && !req.isProbe() {
		return Sender{}
	}
	return s.cfg.Identify(req.visit.who, req.visit.container)
}

// titleOf names an app in a sentence. The placeholder title that anonymous visitors get is not translated.
func titleOf(t Target) msg.Text {
	if title := oneLine(t.Title); title != "" && !t.Anonymous {
		return msg.Verbatim(title)
	}
	return "The app"
}
