package upstream

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// Limits of an answer. It has far less where SODAR is used by a large institute.
const (
	// MaxAnswer is in bytes.
	MaxAnswer   = 64 << 20
	maxUsers    = 100_000
	maxProjects = 50_000
	maxRoles    = 1_000_000
)

// Answer is what the upstream site has for this one, checked and in an order that stays the same.
type Answer struct {
	users    []user // by name
	byName   map[string]*user
	projects []*project // categories before what is in them
	revoked  []string   // ids of projects
	// skipped are the entries that can't be used. One odd entry must not keep the rest from being taken over, above all
	// not what takes access away.
	skipped []state.UpstreamSkip
}

// skip leaves an entry out, and names it.
func (a *Answer) skip(kind, name string, reason msg.Text) {
	a.skipped = append(a.skipped, state.UpstreamSkip{
		Kind:      kind,
		Name:      human.Truncate(name, 300),
		Reason:    reason.String(),
		ReasonMsg: reason,
	})
}

// user is a user of an answer.
type user struct {
	state.UpstreamUser
	// local says that they log in with a password of the upstream site's own.
	local bool
}

// project is a project whose members are given, or a category that one is in.
type project struct {
	state.UpstreamProject
	roles []role // by user name; nil where they are not told
	// fault says why it can't be where the answer has it; nil where it can.
	fault error
}

// role is a role of an answer.
type role struct {
	id, user string
	role     state.Role
}

// errBroken begins what is said of an answer that can't be used. The rest tells what is wrong, without anything of the
// answer that is longer than a uuid.
func errBroken(format string, args ...any) error {
	return fault.New(fault.Conflict, msg.New(
		"The upstream site's response is invalid, so nothing was changed: %s.", fmt.Sprintf(format, args...)))
}

// Parse reads an answer. Fields that it doesn't know are passed over.
func Parse(raw []byte) (*Answer, error) {
	if len(raw) > MaxAnswer {
		return nil, errBroken("it is larger than %d MiB", MaxAnswer>>20)
	}
	var p payload
	read := json.NewDecoder(bytes.NewReader(raw))
	if err := read.Decode(&p); err != nil {
		return nil, errBroken("%s", jsonFault(err))
	}
	if _, err := read.Token(); !errors.Is(err, io.EOF) {
		return nil, errBroken("it has trailing data")
	}
	if p.Users == nil || p.Projects == nil {
		return nil, errBroken("the users or the projects are missing")
	}
	if len(p.Users) > maxUsers || len(p.Projects) > maxProjects {
		return nil, errBroken("it has more than %d users or %d projects", maxUsers, maxProjects)
	}
	human.SanitizeAll(&p)
	a := &Answer{byName: make(map[string]*user, len(p.Users))}
	a.readUsers(p.Users)
	if err := a.readProjects(p.Projects); err != nil || p.AppSettings == nil {
		return a, err
	}
	access := readSettings(p.AppSettings)
	for _, one := range a.projects {
		if one.Type == state.TypeProject {
			one.Access = cmp.Or(access[one.ID], &state.ProjectAccess{})
		}
	}
	return a, nil
}

// jsonFault tells what is wrong with JSON in words that don't repeat it.
func jsonFault(err error) string {
	var kind *json.UnmarshalTypeError
	if errors.As(err, &kind) {
		return fmt.Sprintf("%q must not be of type %s", kind.Field, kind.Value)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return "it is truncated"
	}
	return "it is not in SODAR's JSON format"
}

// canonical gives a uuid the one form in which the state has it; ok is false for what is none.
func canonical(text string) (id string, ok bool) {
	parsed, err := uuid.Parse(text)
	return parsed.String(), err == nil && len(text) == len("00000000-0000-0000-0000-000000000000")
}

const noUUID = "It has no UUID."

func (a *Answer) readUsers(all map[string]userJSON) {
	seen := make(map[string]bool, len(all))
	for _, key := range slices.Sorted(maps.Keys(all)) {
		in := all[key]
		name := in.Username
		id, ok := canonical(key)
		var reason msg.Text
		switch {
		case !ok:
			reason = noUUID
		case in.UUID != "" && !strings.EqualFold(in.UUID, id), seen[id]:
			reason = "The user is listed twice, or has two UUIDs."
		case name == "":
			name, reason = id, "The user has no name."
		}
		if reason != "" {
			a.skip("user", name, reason)
			continue
		}
		seen[id] = true
		u := user{
			UpstreamUser: state.UpstreamUser{
				ID:               id,
				Name:             in.Username,
				FullName:         human.Truncate(in.Name, 255),
				FirstName:        human.Truncate(in.FirstName, 150),
				LastName:         human.Truncate(in.LastName, 150),
				Email:            in.Email,
				AdditionalEmails: in.AdditionalEmails,
				Groups:           slices.Clone(in.Groups),
				AuthType:         authType(in.Groups),
				Active:           in.IsActive,
			},
		}
		slices.Sort(u.Groups)
		u.local = u.AuthType == ""
		a.users = append(a.users, u)
	}
	// Of several with one name, one who was deactivated counts.
	slices.SortStableFunc(a.users, func(x, y user) int {
		return cmp.Or(strings.Compare(x.Name, y.Name), cmp.Compare(x.activity(), y.activity()))
	})
	a.users = slices.CompactFunc(a.users, func(x, y user) bool {
		if x.Name == y.Name {
			a.skip("user", y.Name, "Another user of the upstream site has the same name.")
		}
		return x.Name == y.Name
	})
	for i := range a.users {
		a.byName[a.users[i].Name] = &a.users[i]
	}
}

// activity orders those who may not log in before others.
func (u *user) activity() int {
	if u.Active != nil && !*u.Active {
		return 0
	}
	return 1
}

// authType tells by the groups of a user how they log in; "" for a password of the site's own.
func authType(groups []string) state.AuthType {
	switch {
	case len(groups) == 0 || slices.Contains(groups, groupSystem):
		return ""
	case slices.Contains(groups, groupOIDC):
		return state.AuthOIDC
	}
	return state.AuthLDAP
}

// readProjects takes the projects whose members are given, with the categories above them, and those that are revoked.
// The rest is not for this site to act upon.
func (a *Answer) readProjects(all map[string]projectJSON) error {
	r := projectReader{
		all:    make(map[string]projectJSON, len(all)),
		done:   make(map[string]bool),
		roles:  make(map[string]bool),
		answer: a,
	}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		id, ok := canonical(key)
		if _, twice := r.all[id]; !ok || twice {
			a.skip("project", all[key].Title, map[bool]msg.Text{true: "It is listed twice.", false: noUUID}[ok])
			continue
		}
		r.all[id] = all[key]
	}
	for _, id := range slices.Sorted(maps.Keys(r.all)) {
		in := r.all[id]
		switch {
		case in.Type == string(state.TypeCategory):
		case in.Level == levelRevoked:
			a.revoked = append(a.revoked, id)
		case in.Level == levelReadRoles:
			r.take(id)
		}
	}
	if len(r.roles) > maxRoles {
		return errBroken("it has more than %d roles", maxRoles)
	}
	return nil
}

// projectReader takes projects, each once and behind its category.
type projectReader struct {
	all    map[string]projectJSON
	done   map[string]bool
	roles  map[string]bool
	answer *Answer
}

// parent is the id of a project's category; empty for none.
func (r *projectReader) parent(id string) string {
	in := r.all[id]
	if in.Parent == nil || *in.Parent == "" {
		return ""
	}
	if parent, ok := canonical(*in.Parent); ok {
		return parent
	}
	return *in.Parent
}

// misplaced says why something can't be where the answer has it.
func (r *projectReader) misplaced(id string) error {
	kind := r.all[id].Type
	if kind != string(state.TypeProject) && kind != string(state.TypeCategory) {
		return fault.New(fault.Invalid, "It is neither a project nor a category.")
	}
	above := r.parent(id)
	for depth := 0; above != ""; depth++ {
		category, there := r.all[above]
		switch {
		case !there:
			return fault.New(fault.Invalid, "Its category is missing from the upstream site's response.")
		case category.Type != string(state.TypeCategory):
			return fault.New(fault.Invalid, "Its parent is not a category.")
		case depth >= state.MaxDepth:
			return fault.New(fault.Invalid,
				msg.New("Its categories form a cycle, or are nested more than %d levels deep.", state.MaxDepth))
		}
		above = r.parent(above)
	}
	return nil
}

func (r *projectReader) take(id string) {
	if r.done[id] {
		return
	}
	r.done[id] = true
	in := r.all[id]
	p := &project{
		UpstreamProject: state.UpstreamProject{
			ID:          id,
			Parent:      r.parent(id),
			Title:       in.Title,
			Type:        state.Type(in.Type),
			Description: human.Truncate(in.Description, state.MaxProjectDescription),
			Readme:      human.Truncate(in.Readme, state.MaxReadme),
		},
		fault: r.misplaced(id),
	}
	if _, there := r.all[p.Parent]; there {
		r.take(p.Parent)
	}
	var err error
	if p.PublicAccess, err = publicAccess(in); err != nil {
		r.answer.skip("public access", in.Title, "The value must be a role or null.")
	}
	if in.Level == levelReadRoles {
		p.roles = r.readRoles(in)
		if len(p.roles) == 0 && p.fault == nil {
			p.roles, p.fault = nil, fault.New(fault.Invalid, "Its access level is \"read roles\", but it has no roles.")
		}
	}
	r.answer.projects = append(r.answer.projects, p)
}

// publicAccess is nil where it isn't told.
func publicAccess(in projectJSON) (*state.Role, error) {
	var access state.Role
	switch {
	case in.Type == string(state.TypeCategory):
		return nil, nil
	case len(in.PublicAccess) > 0:
		var name *string
		if err := json.Unmarshal(in.PublicAccess, &name); err != nil {
			return nil, err
		}
		if name != nil {
			access = state.Role(*name)
		}
	case in.PublicGuestAccess != nil:
		if *in.PublicGuestAccess {
			access = state.Guest
		}
	default:
		return nil, nil
	}
	return &access, nil
}

// readRoles leaves out what is no role. Of a user's several roles in a project, the lowest counts.
func (r *projectReader) readRoles(in projectJSON) []role {
	roles := make([]role, 0, len(in.Roles))
	title := fmt.Sprintf("%.300s", in.Title) // not validated yet, and copied for each skipped role
	for _, key := range slices.Sorted(maps.Keys(in.Roles)) {
		given := in.Roles[key]
		id, ok := canonical(key)
		var reason msg.Text
		switch {
		case !ok:
			reason = noUUID
		case r.roles[id]:
			reason = "The role is listed twice."
		case given.User == "" || given.Role == "":
			reason = "The user or the role is missing."
		}
		if reason != "" {
			r.answer.skip("role", given.User+" in "+title, reason)
			continue
		}
		r.roles[id] = true
		roles = append(roles, role{id, given.User, state.Role(given.Role)})
	}
	slices.SortStableFunc(roles, func(x, y role) int {
		return cmp.Or(strings.Compare(x.user, y.user), cmp.Compare(y.role.Rank(), x.role.Rank()))
	})
	return slices.CompactFunc(roles, func(x, y role) bool {
		if x.user == y.user {
			r.answer.skip("role", y.user+" in "+title, "The user also has a lower role in this project, which is "+
				"used instead.")
		}
		return x.user == y.user
	})
}
