package upstream

import (
	"cmp"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

// pins tie users who are bound to a directory entry to one upstream user each. The two sites learn of a renamed or
// reused name at different times, or never, so matching by name would give one person another's roles.
type pins struct {
	byUpstreamID map[string]*state.User
	pinned       map[string]bool // by local user ID
}

func (p *planner) pinUsers(here []state.User) (pins, error) {
	byID, byName := make(map[string]string), make(map[string]string)
	for _, u := range p.answer.users {
		if !u.local {
			byID[u.ID], byName[state.UserKey(u.Name)] = u.ID, u.ID
		}
	}
	out := pins{make(map[string]*state.User), make(map[string]bool)}
	for i := range here {
		u := &here[i]
		if !u.Upstream || !u.NamedByDirectory() {
			continue
		}
		id, named := byID[cmp.Or(u.UpstreamID, u.ID)], byName[state.UserKey(cmp.Or(u.FormerName, u.Name))]
		if id == "" && u.UpstreamID == "" && named != "" {
			// The user was bound after the last sync. The name is evidence only if that sync still listed the user.
			listed, err := p.hasUpstreamRole(u.ID)
			if err != nil {
				return out, err
			}
			if listed {
				id = named
			}
		}
		if id != "" && (out.byUpstreamID[id] == nil || u.UpstreamID != "") {
			out.byUpstreamID[id], out.pinned[u.ID] = u, true
		}
	}
	return out, nil
}

func (p *planner) hasUpstreamRole(user string) (bool, error) {
	for _, project := range p.nodes {
		if _, ok, err := p.tx.Assignment(project.ID, user); err != nil || ok && project.Upstream {
			return ok, err
		}
	}
	return false, nil
}

// matchPinned is match, except that pins take precedence over names.
func (p *planner) matchPinned(u *user, here *usersHere, pins pins) (*state.User, error) {
	if pinned := pins.byUpstreamID[u.ID]; pinned != nil {
		return pinned, nil
	}
	old, err := p.match(u, here)
	if old != nil && (old.NamedByDirectory() && (pins.pinned[old.ID] || old.Gone) || reactivatesByName(u, old)) {
		return nil, fault.New(fault.Conflict, "The account with this name belongs to another upstream user or has "+
			"left the directory. If the name was reused, its new holder must log in here first.")
	}
	return old, err
}

// reactivatesByName reports whether u would reactivate an unbound LDAP user with whom it shares only the name. The
// name's current holder would then get that account without an administrator's decision.
func reactivatesByName(u *user, old *state.User) bool {
	return old.Auth() == state.AuthLDAP && !old.NamedByDirectory() && old.ID != u.ID &&
		old.UpstreamInactive && !old.Active && u.Active != nil && *u.Active
}
