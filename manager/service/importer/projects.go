package importer

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/importer/dump"
)

func (m *importRun) project(ctx context.Context, p *dump.Project) error {
	id := string(p.UUID)
	title, notes := projectTitle(p.Title)
	name := m.in(p.Parent, title)
	if len(p.Owners) != 1 {
		m.report.leftOut("project", id, name, "It has "+itoa(len(p.Owners))+" owners instead of exactly one, so its "+
			"contents are skipped too. Fix this in the original Kiosc, then export and import again.")
		return nil
	}
	owner, note, err := m.owner(ctx, p.Owners[0].User)
	if err != nil {
		return err
	}
	if owner == "" {
		m.report.leftOut("project", id, name, note)
		return nil
	}
	if note != "" {
		notes = append(notes, note)
	}
	in := state.ProjectCreated{Owner: owner, Assignment: string(p.Owners[0].UUID),
		Project: state.Project{
			ID: id, Title: title, Type: state.Type(p.Type), Parent: string(p.Parent), Description: p.Description,
			Readme: p.Readme, PublicAccess: state.Role(p.PublicAccess), Archived: p.Archive, Upstream: p.Upstream,
			CreatedAt: p.Created.Time, ModifiedAt: m.now}}
	if in.Project.CreatedAt.IsZero() {
		in.Project.CreatedAt = m.from.Header.Exported.Time
	}
	if len(p.Readme) > state.MaxReadme {
		in.Project.Readme = ""
		notes = append(notes, "The readme was dropped, because it is too long.")
	}
	if p.Type == string(state.TypeCategory) {
		in.Project.PublicAccess, in.Project.Archived = "", false
	}
	access, more := m.access(p.Settings)
	in.Project.Access = access
	notes = append(notes, more...)
	m.projects[id] = &project{title: name}
	it := newItem("project", id, name, len(p.Readme)+1000, notes)
	it.title, it.owner = title, owner
	return m.add(ctx, it, func(c *state.Imported) {
		c.Projects = append(c.Projects, in)
	})
}

// owner returns the ID of a project's owner, which is the default admin if the user was skipped. It never picks a user
// with a similar name, who may be another person. If there is no owner, the note says why.
func (m *importRun) owner(ctx context.Context, user dump.ID) (id, note string, err error) {
	if m.batch.kind == "user" {
		if err := m.flush(ctx); err != nil {
			return "", "", err
		}
	}
	err = m.into.View(func(tx *state.Tx) error {
		u, ok, err := tx.User(string(user))
		if id = u.ID; err != nil || ok {
			return err
		}
		note = "Its owner " + m.userName(user) + " was not imported"
		if u, ok, err = tx.UserByName(m.cfg.DefaultAdmin()); ok {
			id, note = u.ID, note+", so it belongs to "+u.Name+"."
		} else {
			note += ", and the user " + m.cfg.DefaultAdmin() + " (PROJECTROLES_DEFAULT_ADMIN) does not exist."
		}
		return err
	})
	return id, note, err
}

func (m *importRun) userName(id dump.ID) string { return cmp.Or(m.users[id], string(id)) }

// projectTitle makes a title fit for a path of titles.
func projectTitle(old string) (title string, notes []string) {
	title = strings.TrimSpace(old)
	for strings.Contains(title, state.TitleSeparator) {
		title = strings.ReplaceAll(title, state.TitleSeparator, "/")
	}
	if long := []rune(title); len(long) > state.MaxProjectTitle {
		title = strings.TrimSpace(string(long[:state.MaxProjectTitle]))
	}
	if title == "" {
		title = "Untitled"
	}
	if title != old {
		notes = append(notes, "It was renamed from \""+old+"\".")
	}
	return title, notes
}

// access is who is kept out of a project by its settings; nil for nobody.
func (m *importRun) access(settings map[string]string) (*state.ProjectAccess, []string) {
	var notes []string
	set := func(name string) bool { return settings[name] == "1" || strings.EqualFold(settings[name], "true") }
	a := state.ProjectAccess{Blocked: set("project_access_block"), Restricted: set("ip_restrict")}
	for _, text := range strings.Split(settings["ip_allow_list"], ",") {
		text = strings.TrimSpace(text)
		_, err1 := netip.ParseAddr(text)
		_, err2 := netip.ParsePrefix(text)
		switch {
		case text == "":
		case err1 != nil && err2 != nil:
			notes = append(notes, "\""+text+"\" was dropped from the IP allowlist, because it is not an IP address "+
				"or range.")
		case len(a.AllowList) < state.MaxAllowed:
			a.AllowList = append(a.AllowList, text)
		default:
			notes = append(notes, "\""+text+"\" was dropped from the IP allowlist, which is limited to "+
				itoa(state.MaxAllowed)+" entries.")
		}
	}
	if m.opts.DropIPLimits && a.Restricted {
		a.Restricted, a.AllowList = false, nil
		notes = append(notes, "Its IP restriction was removed.")
	} else if a.Restricted {
		notes = append(notes, "Access is restricted to "+strings.Join(a.AllowList,
			", ")+". If Kiosc is behind a reverse proxy, set KIOSC_TRUSTED_PROXIES so that it sees the clients' IP "+
			"addresses.")
	}
	if a.Equal(nil) {
		return nil, notes
	}
	return &a, notes
}

func (m *importRun) role(ctx context.Context, r *dump.Role) error {
	id, name := string(r.UUID), m.in(r.Project, r.Role+" "+m.userName(r.User))
	in := state.RoleAssignment{ID: id, Project: string(r.Project), User: string(r.User), Role: state.Role(r.Role)}
	p := m.projects[in.Project]
	if in.Role == state.Delegate && p != nil {
		p.delegates++
		if most := m.cfg.DelegateLimit(); most > 0 && p.delegates == most+1 {
			m.report.note("project", in.Project, p.title, "It has more delegates than this site allows ("+itoa(most)+
				", PROJECTROLES_DELEGATE_LIMIT). All of them are imported.")
		}
	}
	return m.add(ctx, newItem("role", id, name, 200, nil), func(c *state.Imported) {
		c.Roles = append(c.Roles, in)
	})
}

func (m *importRun) site(ctx context.Context, s *dump.Site) error {
	id := string(s.UUID)
	var notes []string
	in := state.ImportedSite{RemoteSite: state.RemoteSite{ID: id, Name: s.Name, URL: s.URL, Description: s.Description,
		CreatedAt: m.now}}
	switch s.Mode {
	case "SOURCE":
		var err error
		in.Upstream = true
		if in.Sealed, err = m.cfg.Sealer.Seal([]byte(s.Secret), state.UpstreamContext(id)); err != nil {
			return err
		}
		text := "This is the upstream site. Check that this Kiosc can sync with it. If it uses a private CA, set " +
			"KIOSC_UPSTREAM_CA_FILE."
		if strings.HasPrefix(s.URL, "http://") {
			text = "This upstream site does not use TLS, so the secret and the member lists are sent unencrypted. " +
				"Syncing requires KIOSC_UPSTREAM_ALLOW_PLAIN."
		}
		notes = append(notes, text)
	case "TARGET":
		in.Hash = auth.HashSecret(s.Secret)
		for _, project := range slices.Sorted(maps.Keys(s.Projects)) {
			level := s.Projects[project]
			switch given := (state.RemoteProject{Project: project, Level: state.RemoteLevel(level)}); given.Level {
			case state.LevelReadRoles, state.LevelRevoked, state.LevelNone:
				in.Given = append(in.Given, given)
			default:
				notes = append(notes, "Its access level "+level+" for the project "+project+" is not supported, so "+
					"it has no access to that project.")
			}
		}
	default:
		m.report.leftOut("site", id, s.Name, "Peer sites are not imported.")
		return nil
	}
	return m.add(ctx, newItem("site", id, s.Name, 1000+100*len(in.Given), notes), func(c *state.Imported) {
		c.Sites = append(c.Sites, in)
	})
}

func (m *importRun) invite(ctx context.Context, i *dump.Invite) error {
	id, name := string(i.UUID), m.in(i.Project, i.Email)
	in := state.Invite{ID: id, Hash: auth.HashSecret(i.Secret), Project: string(i.Project), Role: state.Role(i.Role),
		Email: i.Email, Message: i.Message, Issuer: i.Issuer, CreatedAt: i.Created.Time, ExpiresAt: i.Expires.Time}
	return m.add(ctx, newItem("invite", id, name, len(i.Message)+500, nil), func(c *state.Imported) {
		c.Invites = append(c.Invites, in)
	})
}
