package webui

import (
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/service/site"
)

const adminNetworkPath = "/kioscadmin/overview/network"

func (ui *UI) registerSiteNetwork(app *fiber.App) {
	app.Get(adminNetworkPath, ui.page(ui.siteNetwork))
	app.Post(adminNetworkPath, ui.page(ui.setSiteNetwork))
}

type adminNetworkPage struct {
	adminFrame
	Current policyMode
	Form    policyForm
}

var adminNetworkTemplate = parse("admin_network.html", "admin.html", "network_parts.html")

// Render writes the page.
func (p adminNetworkPage) Render(w io.Writer) error { return adminNetworkTemplate.Execute(w, p) }

func (ui *UI) adminNetworkPage(v *request) (p adminNetworkPage, err error) {
	n, err := ui.svc.Site.Network(v.Actor)
	if err != nil {
		return p, err
	}
	protect := field{
		Name:  "protect_hosts",
		Label: "Protect all Docker hosts",
		Help:  "Blocks connections from apps to the other Docker hosts, as to their own, under every egress policy.",
	}
	return adminNetworkPage{
		adminFrame: ui.adminFrame(v, "network"),
		Current:    modeOf(n.Egress),
		Form:       newPolicyForm(n.Egress, false, protect, n.ProtectHosts),
	}, nil
}

func (ui *UI) siteNetwork(v *request) error {
	p, err := ui.adminNetworkPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) setSiteNetwork(v *request) error {
	p, err := ui.adminNetworkPage(v)
	if err != nil {
		return err
	}
	var change site.NetworkChange
	change.Egress, change.ProtectHosts, err = p.Form.read(v.Ctx)
	if err == nil {
		_, err = ui.svc.Site.SetNetwork(v.UserContext(), v.Actor, change)
	}
	if err != nil {
		if status, show := p.Form.refused(v.Ctx, err); show {
			return render(v.Ctx, status, p)
		}
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "The network settings were saved."})
	return v.Redirect(adminNetworkPath)
}
