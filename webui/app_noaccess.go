package webui

import (
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
)

const requestAccessPath = "/access/request"

// noAccessPage offers to request access. It is built from the URL alone, so it cannot reveal what exists.
type noAccessPage struct {
	frame
	Target  apps.AccessTarget
	Message field
	Error   msg.Text
	// Search finds the user's apps with a name like that in a short URL; empty for other URLs.
	Search string
}

var noAccessTemplate = parse("no_access.html")

// Render writes the page.
func (p noAccessPage) Render(w io.Writer) error { return noAccessTemplate.Execute(w, p) }

func (ui *UI) noAccessPage(v *request, target apps.AccessTarget) noAccessPage {
	p := noAccessPage{frame: ui.frame(v, "Not found"), Target: target, Message: field{
		Name:  "message",
		Label: "Message",
		Kind:  "area",
		Rows:  3,
		Max:   state.MaxAccessMessage,
		Help:  "Optional reason for your request, which the project's owner sees with your name and email address.",
	}}
	p.Sidebar = nil
	return p
}

// offerAccess replaces the "not found" page of an app or a project, if a user has no access to it or it does not exist.
// It reports whether it has responded.
func (ui *UI) offerAccess(c *fiber.Ctx) bool {
	if c.Method() != fiber.MethodGet || wantsJSON(c) || refuseScripts(c) != nil {
		return false
	}
	v, err := ui.loggedIn(c)
	if err != nil || v.Actor.User.Superuser {
		return false
	}
	var target apps.AccessTarget
	switch params := c.Route().Params; {
	case slices.Contains(params, "container"):
		if target.App, err = id(c, "container"); err != nil {
			return false
		}
		_, err = ui.svc.Apps.Container(v.Actor, target.App)
	case slices.Contains(params, "project"):
		if target.Project, err = id(c, "project"); err != nil {
			return false
		}
		err = ui.svc.Projects.CheckVisible(v.Actor, target.Project)
	}
	return fault.CodeOf(err) == fault.NotFound && render(c, fiber.StatusNotFound, ui.noAccessPage(v, target)) == nil
}

// noAppNamed responds to a short URL that matches none of the user's apps.
func (ui *UI) noAppNamed(v *request, name string) error {
	if wantsJSON(v.Ctx) {
		return errNoPage
	}
	p := ui.noAccessPage(v, apps.AccessTarget{App: name})
	p.Search = similarApps(name)
	return render(v.Ctx, fiber.StatusNotFound, p)
}

func similarApps(name string) string {
	return galleryPath + "?find=" + url.QueryEscape(strings.ReplaceAll(name, "-", " "))
}

func (ui *UI) requestAccess(v *request) error {
	value := func(name string) string { return strings.Clone(v.FormValue(name)) }
	target := apps.AccessTarget{App: value("app"), Project: value("project")}
	message := strings.ReplaceAll(value("message"), "\r\n", "\n")
	if err := ui.svc.Apps.RequestAccess(v.UserContext(), v.Actor, target, message); err != nil {
		status, fields, text, show := formError(v.Ctx, err)
		if !show {
			return err
		}
		p := ui.noAccessPage(v, target)
		p.Error, p.Message.Value, p.Message.Errors = text, message, fields["message"]
		return render(v.Ctx, status, p)
	}
	ui.setFlash(v.Ctx, flash{Text: "If the URL is correct, the project's owner has received your request. You will be " +
		"notified if it is approved."})
	return v.Redirect(galleryPath)
}
