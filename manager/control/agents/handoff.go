package agents

import "kiosc/cluster/handoff"

// handover takes connections to the apps of a node as sockets; nil where its agent hands none over.
func (h *Hub) receiver(node string) *handoff.Receiver {
	s := h.session(node)
	if s == nil || s.handoff == nil {
		return nil
	}
	return s.handoff.Receiver()
}

// Tunnelled says in a clause why this manager reaches a node's apps through a session with its agent, and not by
// sockets of their own. It is empty where it does that.
func (h *Hub) Tunnelled(node string) string {
	s := h.session(node)
	switch {
	case s == nil:
		return "this manager has no session with the agent"
	case h.receiver(node) != nil:
		return ""
	case s.handoff == nil:
		return h.cfg.NoHandoff
	case !s.hello.HandsOver:
		return "the agent is too old"
	}
	if reason := s.tunnelled.Load(); reason != nil {
		return *reason
	}
	return "the agent has not connected to this manager's socket yet"
}
