package webui

import (
	"cmp"
	"io"
	"slices"
	"strconv"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/sharing"
)

func (ui *UI) registerLinks(app *fiber.App) {
	app.Get("/containers/links/:container", ui.page(ui.links))
	app.Get("/containers/links/create/:container", ui.page(ui.showNewLink))
	app.Post("/containers/links/create/:container", ui.page(ui.newLink))
	app.Post("/containers/links/revoke/:container/:link", ui.page(ui.revokeLink))
	app.Get("/containers/links/revoke/:container/:link", ui.page(ui.buttonOn("/containers/links/:container")))
}

// linkRow is a link that is valid.
type linkRow struct {
	ID, Label, Issuer string
	Password, Review  bool
	Visitors          int
	MaxVisitors       int
	Used, Expires     when
	// Days are the visits of a review, the newest first, and Visits their sum.
	Days   []state.DayVisits
	Visits int
}

// linksPage lists the links to an app.
type linksPage struct {
	frame
	ID, Name string
	Trail    []crumb
	Links    []linkRow
	// CanCreate is false where the site has no links any more, and those that there are lead nowhere.
	CanCreate bool
}

// newLinkPage is the only page that ever has a link.
type newLinkPage struct {
	frame
	ID, Link, Label string
	Password        bool
	Expires         when
}

var (
	linksTemplate   = parse("links.html")
	newLinkTemplate = parse("link_shown.html")
)

// Render writes the page.
func (p linksPage) Render(w io.Writer) error { return linksTemplate.Execute(w, p) }

// Render writes the page.
func (p newLinkPage) Render(w io.Writer) error { return newLinkTemplate.Execute(w, p) }

// shared looks up the container of the address for somebody who may share its app.
func (ui *UI) shared(v *request) (view apps.ContainerView, trail []crumb, err error) {
	if view, err = ui.container(v); err != nil {
		return view, nil, err
	}
	if !view.Rights[auth.ShareApp] {
		return view, nil, errNotAllowed
	}
	trail, err = ui.instanceTrail(v, view)
	return view, trail, err
}

func (ui *UI) links(v *request) error {
	view, trail, err := ui.shared(v)
	if err != nil {
		return err
	}
	links, err := ui.svc.Sharing.Links(v.Actor, view.ID)
	if err != nil {
		return err
	}
	p := linksPage{
		frame:     ui.frame(v, msg.New("Links to %s", view.Title)),
		ID:        view.ID,
		Name:      view.Title,
		Trail:     trail,
		CanCreate: ui.svc.Sharing.LinkDays() > 0,
	}
	for _, l := range links {
		row := linkRow{
			ID:          l.ID,
			Label:       l.Label,
			Issuer:      l.Issuer,
			Password:    l.PasswordHash != "",
			Review:      l.Review,
			Visitors:    l.Visitors,
			MaxVisitors: l.MaxVisitors,
			Used:        ui.date(l.UsedAt),
			Expires:     ui.date(l.ExpiresAt),
		}
		for _, day := range slices.Backward(l.Visits) {
			row.Days, row.Visits = append(row.Days, day), row.Visits+day.Visits
		}
		p.Links = append(p.Links, row)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) linkForm(v *request) (p formPage, view apps.ContainerView, err error) {
	view, trail, err := ui.shared(v)
	if err != nil {
		return p, view, err
	}
	days := ui.svc.Sharing.LinkDays()
	if days == 0 {
		return p, view, errNoPage
	}
	list := "/containers/links/" + view.ID
	return formPage{
		frame:  ui.frame(v, "New link"),
		Trail:  append(trail, crumb{"Links", list}),
		Fields: linkFields(days),
		Action: "/containers/links/create/" + view.ID,
		Submit: "Make the link",
		Cancel: list,
		Text:   "Whoever has the link can open this app without an account, and start it, and sees nothing else of Kiosc.",
	}, view, nil
}

func linkFields(days int) []field {
	return []field{{
		Name:     "label",
		Label:    "For whom",
		Required: true,
		Max:      state.MaxLinkLabel,
		Help:     "Visitors see it, and the app and its log know them by it; not with a link for an anonymous review.",
	}, {
		Name:  "review",
		Label: "For an anonymous review",
		Kind:  "check",
		Help: "Visitors don't learn from Kiosc whose the app is, and you learn only how many came on which day. They " +
			"can't start the app, so leave it running.",
	}, {
		Name:     "days",
		Label:    "Valid for days",
		Kind:     "number",
		Required: true,
		Value:    strconv.Itoa(min(days, 7)),
		Help:     msg.New("At most %d.", days),
	}, {
		Name:     "max_visitors",
		Label:    "Visitors at a time",
		Kind:     "number",
		Required: true,
		Value:    strconv.Itoa(sharing.DefaultLinkVisitors),
		Help:     msg.New("At most %d, which is also what a link for an anonymous review has.", state.MaxLinkVisitors),
	}, {
		Name:  "terms",
		Label: "Text to accept",
		Kind:  "area",
		Rows:  4,
		Max:   state.MaxLinkTerms,
		Help:  "Visitors have to accept it before they come in. Empty for none.",
	}, {
		Name:  "password",
		Label: "Password",
		Kind:  "password",
		Help:  "Asked for besides the link. Empty for none. Send it by other means than the link.",
	}}
}

func (ui *UI) showNewLink(v *request) error {
	p, _, err := ui.linkForm(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) newLink(v *request) error {
	p, view, err := ui.linkForm(v)
	if err != nil {
		return err
	}
	p.read(v.Ctx)
	// The service rejects the 0 that invalid text yields.
	days, _ := notation.Count(p.value("days"), notation.Day)
	visitors, _ := notation.Integer[int](p.value("max_visitors"))
	l, secret, err := ui.svc.Sharing.CreateLink(v.UserContext(), v.Actor, view.ID, sharing.LinkInput{
		Label:       p.value("label"),
		Review:      p.value("review") != "",
		Terms:       p.value("terms"),
		Days:        days,
		MaxVisitors: visitors,
		Password:    v.FormValue("password"),
	})
	if err != nil {
		p.Fields[len(p.Fields)-1].Value = ""
		return p.refused(v.Ctx, err)
	}
	return render(v.Ctx, fiber.StatusOK, newLinkPage{
		frame:    ui.frame(v, "The link"),
		ID:       view.ID,
		Link:     cmp.Or(ui.opts.Site, v.BaseURL()) + sharing.LinkPath + secret,
		Label:    l.Label,
		Password: l.PasswordHash != "",
		Expires:  ui.date(l.ExpiresAt),
	})
}

func (ui *UI) revokeLink(v *request) error {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return err
	}
	link, err := id(v.Ctx, "link")
	if err != nil {
		return err
	}
	if err := ui.svc.Sharing.RevokeLink(v.UserContext(), v.Actor, container, link); err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "The link no longer works, and nobody uses the app by it any more."})
	return v.Redirect("/containers/links/" + container)
}
