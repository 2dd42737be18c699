package webui

import (
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/upstream"
)

// remotePath is the tab of remote sites.
const remotePath = "/kioscadmin/overview/remote"

func (ui *UI) registerRemote(app *fiber.App) {
	app.Get(remotePath, ui.page(ui.remoteSites))
	app.Post("/kioscadmin/remote/add", ui.page(ui.addRemoteSite))
	app.Post("/kioscadmin/remote/sync", ui.page(ui.syncUpstream))
	app.Post("/kioscadmin/remote/upstream", ui.page(ui.setUpstream))
	app.Post("/kioscadmin/remote/upstream/remove", ui.page(ui.removeUpstream))
	app.Post("/kioscadmin/remote/remove/:site", ui.page(ui.removeRemoteSite))
	app.Get("/kioscadmin/remote/site/:site", ui.page(ui.remoteSite))
	app.Post("/kioscadmin/remote/site/:site", ui.page(ui.giveProjects))
	app.Get("/kioscadmin/remote/*", ui.page(ui.buttonOn(remotePath)))
}

// remoteRow is a target site in the list.
type remoteRow struct {
	ID, Name, URL, Description string
	Created                    when
	Given                      msg.Text // what it is given, in words
}

// skipRow is something that could not be taken over.
type skipRow struct {
	Kind   msg.Text
	Name   string
	Reason msg.Text
}

// upstreamPart is how this site stands to the upstream one.
type upstreamPart struct {
	Name, URL  string
	BySettings bool
	Syncs      msg.Text // when, in words
	Has        msg.Text // what has come from there, in words
	Options    []msg.Text
	// Running is since when a sync is under way; empty for not. Last is when the last began.
	Running, Last        when
	Took                 string
	Who, Result          msg.Text
	Failed               bool
	Changed              when
	Changes              msg.Text // when something was changed last, and what
	Skips                []skipRow
	Skipped, MoreSkipped int
}

type remotePage struct {
	adminFrame
	// Upstream is nil where this site takes nothing over; else Sites are not shown.
	Upstream          *upstreamPart
	Sites             []remoteRow
	Name, URL, Secret field
	All               field
	Error             msg.Text
}

// levelRow is a project in the list of what a target site is given.
type levelRow struct {
	ID, Title string
	Levels    []levelChoice
}

type levelChoice struct {
	Value  string
	Label  msg.Text
	Chosen bool
}

type remoteSitePage struct {
	adminFrame
	Site     remoteRow
	All      field
	Projects []levelRow
	Error    msg.Text
}

// remoteSecretPage is the only page that ever has a target site's secret.
type remoteSecretPage struct {
	adminFrame
	Name, Secret string
}

var (
	remoteTemplate       = parse("admin_remote.html", "admin.html")
	remoteSiteTemplate   = parse("admin_remote_site.html", "admin.html")
	remoteSecretTemplate = parse("admin_remote_secret.html", "admin.html")
)

// Render writes the page.
func (p remotePage) Render(w io.Writer) error { return remoteTemplate.Execute(w, p) }

// Render writes the page.
func (p remoteSitePage) Render(w io.Writer) error { return remoteSiteTemplate.Execute(w, p) }

// Render writes the page.
func (p remoteSecretPage) Render(w io.Writer) error { return remoteSecretTemplate.Execute(w, p) }

// remotePage has what is known, and what was entered into its form.
func (ui *UI) remotePage(v *request, entered func(name, otherwise string) string) (remotePage, error) {
	up, err := ui.svc.Upstream.Status(v.UserContext(), v.Actor)
	if err != nil {
		return remotePage{}, err
	}
	p := remotePage{
		adminFrame: ui.adminFrame(v, "remote"),
		Name:       field{Name: "name", Label: "Name", Required: true, Max: 255},
		URL: field{
			Name:     "url",
			Label:    "URL",
			Required: true,
			Max:      2000,
			Help:     "For example, https://sodar.example.org.",
		},
	}
	if up.Target {
		p.Upstream = ui.upstreamPart(up)
		secret := ""
		if up.URL != "" {
			secret = spec.Masked
		}
		p.Secret = field{
			Name:     "secret",
			Label:    "Secret",
			Kind:     "password",
			Required: true,
			Value:    secret,
			Help: "The secret that the upstream site generated for this site; it is stored encrypted and not shown " +
				"again.",
		}
		p.Name.Value, p.URL.Value = entered("name", up.Name), entered("url", up.URL)
		return p, nil
	}
	p.Name.Value, p.URL.Value = entered("name", ""), entered("url", "")
	p.URL.Help = "The target site's URL, such as https://kiosc.example.org."
	p.All = field{
		Name:  "all",
		Label: "Share all current and future projects",
		Kind:  "check",
		Value: entered("all", ""),
	}
	sites, err := ui.svc.Upstream.Targets(v.Actor)
	for _, s := range sites {
		p.Sites = append(p.Sites, ui.remoteRow(s))
	}
	return p, err
}

func (ui *UI) remoteRow(s client.RemoteSite) remoteRow {
	given := msg.Plural(s.Given, "%d project", "%d projects")
	if s.All {
		given = msg.New("all projects (currently %d)", s.Given)
	}
	if s.Revoked > 0 {
		given = msg.New("%s, %d revoked", given, s.Revoked)
	}
	return remoteRow{
		ID:          s.ID,
		Name:        s.Name,
		URL:         s.URL,
		Description: s.Description,
		Created:     ui.date(s.CreatedAt),
		Given:       given,
	}
}

func (ui *UI) upstreamPart(up upstream.View) *upstreamPart {
	p := &upstreamPart{Name: up.Name, URL: up.URL, BySettings: up.BySettings, Syncs: "manual only",
		Has: msg.New("%s, %s and %s", msg.Plural(up.Projects, "%d project", "%d projects"),
			msg.Plural(up.Categories, "%d category", "%d categories"), msg.Plural(up.Users, "%d user", "%d users"))}
	if up.Enabled {
		p.Syncs = msg.New("every %s", msg.Duration(up.Interval))
	}
	p.Options = []msg.Text{"Local users of the upstream site are not synced.",
		"Users cannot create projects on this site.",
		msg.New("If an owner cannot be synced, %s becomes the owner.", up.DefaultAdmin)}
	if up.LocalUsers {
		p.Options[0] = "Local users of the upstream site are synced if they already exist here."
	}
	if up.CreatesHere {
		p.Options[1] = "Users can create projects on this site, outside the synced categories."
	}
	if up.Task != nil {
		row := ui.taskRow(*up.Task)
		p.Running, p.Last, p.Took, p.Who, p.Result, p.Failed = row.Running, row.Last, row.Took, row.Who, row.Result,
			row.Failed
	}
	if up.Result == nil {
		return p
	}
	r := up.Result
	if !r.ChangedAt.IsZero() {
		p.Changed = ui.moment(r.ChangedAt)
		p.Changes = msg.New("users: %d created, %d changed; projects: %d created, %d changed; roles: %d created, %d "+
			"changed, %d removed", r.Users.Created, r.Users.Changed, r.Projects.Created, r.Projects.Changed,
			r.Roles.Created, r.Roles.Changed, r.Roles.Removed)
	}
	for _, s := range r.Skips {
		p.Skips = append(p.Skips, skipRow{msg.OneOf(s.Kind, "user", "project", "role"), s.Name, s.Reason})
	}
	p.Skipped, p.MoreSkipped = r.Skipped, r.Skipped-len(r.Skips)
	return p
}

func asIs(_, otherwise string) string { return otherwise }

func (ui *UI) remoteSites(v *request) error {
	p, err := ui.remotePage(v, asIs)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// formOf gives what was entered.
func formOf(v *request) func(name, _ string) string {
	return func(name, _ string) string { return strings.TrimSpace(v.FormValue(name)) }
}

// remoteForm shows the form again with what is wrong in it.
func (ui *UI) remoteForm(v *request, err error) error {
	status, fields, message, show := formError(v.Ctx, err)
	if !show {
		return err
	}
	p, err := ui.remotePage(v, formOf(v))
	if err != nil {
		return err
	}
	p.Name.Errors, p.URL.Errors, p.Secret.Errors, p.Error = fields["name"], fields["url"], fields["secret"], message
	return render(v.Ctx, status, p)
}

func (ui *UI) addRemoteSite(v *request) error {
	made, err := ui.svc.Upstream.AddTarget(v.UserContext(), v.Actor,
		client.RemoteSiteInput{Name: v.FormValue("name"), URL: v.FormValue("url"),
			All: v.FormValue("all") != ""})
	if err != nil {
		return ui.remoteForm(v, err)
	}
	return render(v.Ctx, fiber.StatusOK, remoteSecretPage{ui.adminFrame(v, "remote"), made.Name, made.Secret})
}

func (ui *UI) setUpstream(v *request) error {
	err := ui.svc.Upstream.SetSource(v.UserContext(), v.Actor,
		client.UpstreamInput{Name: v.FormValue("name"), URL: v.FormValue("url"), Secret: v.FormValue("secret")})
	if err != nil {
		return ui.remoteForm(v, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "The upstream site was saved."})
	return v.Redirect(remotePath)
}

// remoteDone goes back to the tab with a message, or with the reason of a refusal.
func (ui *UI) remoteDone(v *request, err error, text msg.Text) error {
	message := flash{Text: text}
	switch fault.CodeOf(err) {
	case "":
	case fault.Conflict, fault.Unavailable, fault.TooMany:
		_, reason := answer(err)
		message = flash{Bad: true, Text: reason}
	default:
		return err
	}
	ui.setFlash(v.Ctx, message)
	return v.Redirect(remotePath)
}

func (ui *UI) removeUpstream(v *request) error {
	return ui.remoteDone(v, ui.svc.Upstream.RemoveSource(v.UserContext(), v.Actor),
		"The upstream site was removed. Synced projects and users were kept.")
}

func (ui *UI) removeRemoteSite(v *request) error {
	return ui.remoteDone(v, ui.svc.Upstream.RemoveTarget(v.UserContext(), v.Actor, v.Params("site")),
		"The site was removed, and its secret is no longer valid.")
}

// syncUpstream has the leader sync and says how it went.
func (ui *UI) syncUpstream(v *request) error {
	out, err := ui.svc.Upstream.Sync(v.UserContext(), v.Actor)
	text := msg.Text("The sync is running. Reload this page to see the result.")
	if err == nil && out.Last != nil && out.Last.Error != "" {
		err = fault.New(fault.Conflict, msg.New("The sync failed: %s", out.Last.Error))
	} else if err == nil && out.Last != nil {
		text = msg.New("The sync finished: %s", out.Last.Summary)
	}
	return ui.remoteDone(v, err, text)
}

// levelLabels are the choices of a project's level.
var levelLabels = []option{
	{string(state.LevelNone), "Not shared"},
	{string(state.LevelReadRoles), "Shared, with members"},
	{string(state.LevelRevoked), "Revoked (removes roles on the target site)"},
}

func (ui *UI) remoteSitePage(v *request) (p remoteSitePage, projects []client.RemoteProject, err error) {
	site, projects, err := ui.svc.Upstream.Target(v.Actor, v.Params("site"))
	if err != nil {
		return p, nil, err
	}
	p = remoteSitePage{adminFrame: ui.adminSubpage(v, "remote", msg.Verbatim(site.Name)),
		Site: ui.remoteRow(site),
		All: field{Name: "all", Kind: "check",
			Label: "Share all current and future projects by default"}}
	if site.All {
		p.All.Value = "true"
	}
	for _, project := range projects {
		row := levelRow{ID: project.ID, Title: project.FullTitle}
		for _, l := range levelLabels {
			row.Levels = append(row.Levels, levelChoice{l.Value, l.Label, l.Value == string(project.Level)})
		}
		p.Projects = append(p.Projects, row)
	}
	return p, projects, nil
}

func (ui *UI) remoteSite(v *request) error {
	p, _, err := ui.remoteSitePage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// giveProjects sets the levels that differ from those shown.
func (ui *UI) giveProjects(v *request) error {
	p, projects, err := ui.remoteSitePage(v)
	if err != nil {
		return err
	}
	all := v.FormValue("all") != ""
	changes := map[string][]string{}
	for _, project := range projects {
		if level := v.FormValue("level-" + project.ID); level != "" && level != project.Level {
			changes[level] = append(changes[level], project.ID)
		}
	}
	gives := []client.RemoteAccessInput{{All: &all}}
	for _, l := range levelLabels {
		level := l.Value
		if len(changes[level]) > 0 {
			gives = append(gives, client.RemoteAccessInput{Projects: changes[level], Level: level})
		}
		delete(changes, level)
	}
	if len(changes) > 0 {
		p.Error = "Select an access level from the list."
		return render(v.Ctx, fiber.StatusBadRequest, p)
	}
	for _, give := range gives {
		if _, err := ui.svc.Upstream.GiveProjects(v.UserContext(), v.Actor, p.Site.ID, give); err != nil {
			status, _, message, show := formError(v.Ctx, err)
			if !show {
				return err
			}
			p.Error = message
			return render(v.Ctx, status, p)
		}
	}
	ui.setFlash(v.Ctx, flash{Text: msg.New("Saved. The change reaches %s at its next sync.", p.Site.Name)})
	return v.Redirect("/kioscadmin/remote/site/" + p.Site.ID)
}
