package upstream

import (
	"errors"
	"reflect"
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// Options are what the site decides of the sync.
type Options struct {
	// LocalUsers lets users be taken over who log in with a password of the upstream site's own; they are never
	// created.
	LocalUsers bool
	// DefaultAdmin is the name of the user here who owns what such a user owns at the upstream site.
	DefaultAdmin string
}

// plan is what has to be changed so that the state is as an answer wants it.
type plan struct {
	users    []state.UpstreamUser
	projects []state.UpstreamProject
	roles    []state.UpstreamRole
	// tally has what is unchanged, and what can't be taken over.
	tally state.UpstreamTally
}

// planner compares an answer with a view of the state.
type planner struct {
	plan
	tx      *state.Tx
	answer  *Answer
	options Options
	ids     map[string]string // user name → id of those who are here, or will be
	admin   string            // user id
	nodes   map[string]state.Project
	titles  map[titleKey]string // project ids, as the tree will be
	placed  map[string]bool
	skipped map[string]bool
	fresh   map[string]bool // projects that are new
}

// titleKey is where a title is taken.
type titleKey struct{ parent, title string }

// makePlan finds out what has to change. The error says why nothing at all may be changed.
func makePlan(tx *state.Tx, a *Answer, o Options) (plan, error) {
	p := &planner{
		tx:      tx,
		answer:  a,
		options: o,
		ids:     make(map[string]string),
		nodes:   make(map[string]state.Project),
		titles:  make(map[titleKey]string),
		placed:  make(map[string]bool),
		skipped: make(map[string]bool),
		fresh:   make(map[string]bool),
	}
	admin, ok, err := tx.UserByName(o.DefaultAdmin)
	if err == nil && !ok {
		err = fault.New(fault.Conflict, msg.New("The user \"%s\", who becomes the owner of projects whose owner "+
			"cannot be synced, does not exist. Create this user, or set PROJECTROLES_DEFAULT_ADMIN to an existing "+
			"one.", o.DefaultAdmin))
	}
	p.admin = admin.ID
	p.tally.Skipped = slices.Clone(a.skipped)
	for _, step := range []func() error{
		p.load, p.misplaced, p.foreignCategories, p.readUsers, p.placeProjects, p.readRoles, p.revoke} {
		if err != nil {
			return plan{}, err
		}
		err = step()
	}
	return p.plan, err
}

func (p *planner) load() error {
	all, err := p.tx.Projects()
	for _, project := range all {
		p.nodes[project.ID] = project
		p.titles[titleKey{project.Parent, project.Title}] = project.ID
	}
	return err
}

// misplaced leaves out what can't be where the answer has it.
func (p *planner) misplaced() error {
	for _, in := range p.answer.projects {
		if in.fault != nil {
			p.skipProject(in, in.fault)
		}
	}
	return nil
}

// skipProject leaves a project where it is, or away. Who has a role in one that is here still follows the answer.
func (p *planner) skipProject(in *project, why error) {
	p.skipped[in.ID] = true
	p.skip("project", in.Title, why)
	here, known := p.nodes[in.ID]
	p.placed[in.ID] = known && here.Upstream && !here.Deleting
}

// foreignCategories leaves out categories at whose place is one of this site's own: somebody may have made it by
// mistake, and what is in the two would be mixed.
func (p *planner) foreignCategories() error {
	titles := make(map[string][]string)
	for _, c := range p.answer.projects {
		if c.Type != state.TypeCategory || p.skipped[c.ID] || p.skipped[c.Parent] {
			continue
		}
		titles[c.ID] = append(titles[c.Parent][:len(titles[c.Parent]):len(titles[c.Parent])], c.Title)
		path := strings.Join(titles[c.ID], state.TitleSeparator)
		here, ok, err := p.tx.ProjectByPath(path)
		if err != nil {
			return err
		}
		if ok && here.Type == state.TypeCategory && !here.Upstream && here.ID != c.ID {
			p.skipProject(c, fault.New(fault.Conflict, "A local category has the same path. Rename or delete the "+
				"local category."))
		}
	}
	return nil
}

func (p *planner) skip(kind, name string, err error) {
	reason := msg.Text("It could not be synced because of an internal error.")
	var refused *fault.Error
	if errors.As(err, &refused) {
		reason = refused.Sentence()
	}
	p.tally.Skipped = append(p.tally.Skipped,
		state.UpstreamSkip{Kind: kind, Name: human.Truncate(name, 300), Reason: reason.String(), ReasonMsg: reason})
}

var (
	errLocalUser = fault.New(fault.Forbidden, "Local users of the upstream site are synced only if "+
		"PROJECTROLES_ALLOW_LOCAL_USERS is set.")
	errNoLocal = fault.New(fault.NotFound, "The user does not exist on this site, and local accounts of the upstream "+
		"site are not created automatically.")
	errCategory = fault.New(fault.Conflict, "The parent category could not be synchronized.")
	errUnlisted = fault.New(fault.NotFound, "The user is missing from the upstream site's response.")
	errNoUser   = fault.New(fault.Conflict, "The user could not be synced.")
)

func (p *planner) readUsers() error {
	all, err := p.tx.Users()
	if err != nil {
		return err
	}
	here := usersHere{byName: make(map[string]*state.User, len(all)), byKey: make(map[string]*state.User, len(all)),
		byID: make(map[string]*state.User, len(all))}
	for i := range all {
		here.add(&all[i])
	}
	pins, err := p.pinUsers(all)
	if err != nil {
		return err
	}
	for i := range p.answer.users {
		u := &p.answer.users[i]
		old, err := p.matchPinned(u, &here, pins)
		if err != nil {
			p.skip("user", u.Name, err)
			continue
		}
		in := u.UpstreamUser
		fresh := old == nil
		if fresh {
			old = &state.User{ID: u.ID, Name: u.Name, Active: true}
			here.add(old)
		}
		in.ID = old.ID
		if old.NamedByDirectory() {
			in.UpstreamID = u.ID
		}
		changes, err := in.UpstreamChanges(*old, p.tx.FeatureLevel())
		if err != nil {
			p.skip("user", u.Name, err)
			continue
		}
		p.ids[u.Name] = in.ID
		if fresh || changes {
			p.users = append(p.users, in)
		} else {
			p.tally.Users.Unchanged++
		}
	}
	return nil
}

// usersHere are the users of this site, with those that are new.
type usersHere struct{ byName, byKey, byID map[string]*state.User }

func (h *usersHere) add(u *state.User) {
	h.byName[u.Name], h.byKey[state.UserKey(u.Name)], h.byID[u.ID] = u, u, u
}

// match finds the user here that one of the answer is: the one of the same name, if need be in another case; else the
// one of the same uuid who came from the upstream site, which has given them a new name. Nil is for a new one.
func (p *planner) match(u *user, here *usersHere) (*state.User, error) {
	named, alike, same := here.byName[u.Name], here.byKey[state.UserKey(u.Name)], here.byID[u.ID]
	switch {
	case u.local && !p.options.LocalUsers:
		return nil, errLocalUser
	case named != nil:
		return named, nil
	case alike != nil && p.answer.byName[alike.Name] != nil:
		return nil, fault.New(fault.Conflict,
			msg.New("The name differs from %s only in case, so both would be treated as the same user.", alike.Name))
	case alike != nil:
		return alike, nil
	case u.local:
		return nil, errNoLocal
	case same == nil:
		return nil, nil
	case same.Upstream && p.answer.byName[same.Name] == nil:
		return same, nil
	}
	return nil, fault.New(fault.Conflict, msg.New("The local user %s has the same UUID.", same.Name))
}

// placeProjects finds out which projects and categories are new or change, each behind its category, and behind those
// that make way for its title.
func (p *planner) placeProjects() error {
	var pending []*project
	waiting := make(map[string]bool, len(p.answer.projects))
	for _, in := range p.answer.projects {
		if !p.skipped[in.ID] {
			pending = append(pending, in)
			waiting[in.ID] = true
		}
	}
	for moved := true; moved && len(pending) > 0; {
		var rest []*project
		moved = false
		for _, in := range pending {
			if !p.skipped[in.Parent] && (waiting[in.Parent] || waiting[p.holder(in)]) {
				rest = append(rest, in)
				continue
			}
			delete(waiting, in.ID)
			moved = true
			if err := p.place(in); err != nil {
				p.skipProject(in, err)
			}
		}
		pending = rest
	}
	for _, in := range pending {
		p.skipProject(in, fault.New(fault.Conflict, "Two projects swapped titles. Rename one of them at the upstream "+
			"site to a third title first."))
	}
	return nil
}

// holder is the id of another project at the place that one is to have.
func (p *planner) holder(in *project) string {
	if id := p.titles[titleKey{in.Parent, in.Title}]; id != in.ID {
		return id
	}
	return ""
}

// place puts one project where it belongs.
func (p *planner) place(in *project) error {
	if p.skipped[in.Parent] {
		return errCategory
	}
	if other, taken := p.nodes[p.holder(in)]; taken && other.Upstream {
		return fault.New(fault.Conflict, "Another project has this title, and the upstream site no longer lists it. "+
			"Release it with \"kiosc sync release\", then rename or delete it.")
	} else if taken {
		return fault.New(fault.Conflict, "A local project or category already has this title. Rename one of them.")
	}
	old, known := p.nodes[in.ID]
	if !known {
		old = state.Project{ID: in.ID, Type: in.Type}
	}
	if p.tx.FeatureLevel() == 0 || in.Access.Equal(old.Access) {
		in.Access = nil // an older manager would not keep it; a later sync takes it over
	}
	next, err := in.On(old, p.tx.FeatureLevel())
	if err != nil {
		return err
	}
	if known && reflect.DeepEqual(old, next) {
		p.tally.Projects.Unchanged++
	} else {
		item := in.UpstreamProject
		if !known {
			p.fresh[in.ID] = true
			owner := p.owner(in)
			item.Owner, item.Assignment = owner.User, owner.ID
		}
		p.projects = append(p.projects, item)
	}
	if known {
		delete(p.titles, titleKey{old.Parent, old.Title})
	}
	p.nodes[in.ID], p.titles[titleKey{next.Parent, next.Title}], p.placed[in.ID] = next, in.ID, true
	return nil
}
