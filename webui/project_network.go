package webui

import (
	"errors"
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/projects"
)

const (
	networkPath = "/project/network/"
	allowPath   = networkPath + "allow/"
)

func (ui *UI) registerNetwork(app *fiber.App) {
	app.Get(networkPath+":project", ui.page(ui.network))
	ui.registerFollowed(app, networkPath+":project", ui.blockedIn)
	app.Post(networkPath+":project", ui.page(ui.setEgress))
	app.Get(allowPath+":project", ui.page(ui.buttonOn(networkPath+":project")))
	app.Post(allowPath+":project", ui.page(ui.allowEgress))
}

type networkPage struct {
	frame
	Head    projectHead
	Egress  projects.Egress
	Current policyMode
	Form    policyForm
	Blocked blockedPart
	Follow  followed
	// Here is the URL to which the Allow buttons return.
	Here string
	// CanViewLogs is false for users who are shown no blocked destinations.
	CanViewLogs bool
	// Unsaved is the list of a form that was submitted after the policy was locked.
	Unsaved string
}

var networkTemplate = parse("network.html", "network_parts.html")

// Render writes the page.
func (p networkPage) Render(w io.Writer) error { return networkTemplate.Execute(w, p) }

func (ui *UI) networkPage(v *request) (p networkPage, err error) {
	about, err := ui.viewed(v)
	if err != nil {
		return p, err
	}
	e, err := ui.svc.Projects.Egress(v.Actor, about.ID)
	if err != nil {
		return p, err
	}
	lock := field{
		Name:  "locked",
		Label: "Lock the policy",
		Help:  "Only administrators can change a locked policy.",
	}
	p = networkPage{
		frame:       ui.frame(v, "Network"),
		Head:        headOf(about),
		Egress:      e,
		Current:     modeOf(e.Policy),
		Form:        newPolicyForm(e.Policy, e.Inherited, lock, e.Locked),
		Here:        networkPath + about.ID,
		CanViewLogs: about.Rights[auth.ViewLogs],
	}
	if p.Blocked, p.Follow, err = shown[blockedPart](v, ui.blockedIn); err != nil {
		return p, err
	}
	site := modeOf(e.SiteDefault)
	site.Value, site.Label = projects.DefaultEgress, msg.New("Site default: %s", site.Label)
	site.Help = "The project follows the site default, also when an administrator changes it."
	p.Form.Modes = append([]policyMode{site}, p.Form.Modes...)
	return p, nil
}

func (ui *UI) network(v *request) error {
	p, err := ui.networkPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) setEgress(v *request) error {
	p, err := ui.networkPage(v)
	if err != nil {
		return err
	}
	var change projects.EgressChange
	change.Policy, change.Locked, err = p.Form.read(v.Ctx)
	if !p.Egress.MayChange {
		return ui.refuseEgress(v, p)
	}
	if err == nil {
		_, err = ui.svc.Projects.SetEgress(v.UserContext(), v.Actor, p.Head.ID, change)
	}
	if err != nil {
		if status, show := p.Form.refused(v.Ctx, err); show {
			return render(v.Ctx, status, p)
		}
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "The egress policy was saved."})
	return v.Redirect(p.Here)
}

// refuseEgress keeps the list of a user whose form is older than the lock.
func (ui *UI) refuseEgress(v *request, p networkPage) error {
	if _, err := ui.viewedFor(v, auth.ManageEgress); err != nil {
		return err
	}
	p.Form.Error = "Nothing was saved, because an administrator has locked the egress policy."
	p.Unsaved = strings.TrimSpace(p.Form.List.Value)
	return render(v.Ctx, fiber.StatusForbidden, p)
}

func (ui *UI) allowEgress(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	rule := strings.Clone(v.FormValue("rule"))
	e, err := ui.svc.Projects.AllowEgress(v.UserContext(), v.Actor, project, rule)
	done := flash{Text: msg.New("%s was added to the allow list.", rule)}
	switch refusal, ok := errors.AsType[*fault.Error](err); {
	case ok && refusal.Code == fault.Invalid: // such as a full list
		done = flash{Bad: true, Text: refusal.Sentence()}
	case err != nil:
		return err
	case !e.Policy.Restricted:
		done.Text = "Nothing was changed, because the egress policy is open."
	}
	ui.setFlash(v.Ctx, done)
	return v.Redirect(localPath(v.FormValue("next"), networkPath+project))
}

// restriction describes a restricted policy to users who may see it.
func (ui *UI) restriction(v *request, view projects.View) (msg.Text, error) {
	if view.Type != state.TypeProject || !view.Rights[auth.ViewContainer] {
		return "", nil
	}
	e, err := ui.svc.Projects.Egress(v.Actor, view.ID)
	if err != nil || !e.Policy.Restricted {
		return "", err
	}
	return modeOf(e.Policy).Help, nil
}
