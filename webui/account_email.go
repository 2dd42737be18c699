package webui

import (
	"cmp"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/notices"
)

// emailPanel is the part of the Account page with the user's email address.
type emailPanel struct {
	notices.Delivery
	// Source says where the address is managed; empty if the user enters it here.
	Source        msg.Text
	Address, Code field
}

func (ui *UI) emailPanel(v *request) (p emailPanel, err error) {
	p.Delivery, err = ui.svc.Notices.Delivery(v.Actor)
	p.Source = emailSource(&v.Actor.User)
	p.Address = field{Name: "email", Label: "Email address", Max: 254,
		Value: cmp.Or(p.Unconfirmed, v.Actor.User.Email),
		Help:  "Other users can see your confirmed address, and apps can receive it."}
	p.Code = field{Name: "code", Label: "Confirmation code", Required: true, Max: 40}
	return p, err
}

func emailSource(u *state.User) msg.Text {
	switch {
	case u.ChoosesEmail():
		return ""
	case u.Upstream:
		return "Your email address comes from the upstream SODAR site. Change it there."
	case u.Auth() == state.AuthLDAP:
		return "Your email address comes from the directory (LDAP). Change it there, then log in again."
	}
	return "Your email address comes from your identity provider. Change it there, then log in again."
}

// emailProblem says why notifications cannot reach the user by email, and what to do. It is empty if they can.
func (ui *UI) emailProblem(v *request) (msg.Text, error) {
	d, err := ui.svc.Notices.Delivery(v.Actor)
	switch {
	case !d.Server && v.Actor.Administers():
		return noMailServer, err
	case !d.Server:
		return "This site has no mail server, so notifications are not emailed. Ask an administrator to set one up.", err
	case d.To != "":
		return "", err
	case !v.Actor.User.ChoosesEmail():
		return msg.Join(" ", "Notifications are not emailed to you, because your account has no email address.",
			emailSource(&v.Actor.User)), err
	}
	return "Notifications are not emailed to you, because your account has no confirmed email address. Enter and " +
		"confirm one under Account.", err
}

const noMailServer msg.Text = "This site has no mail server, so notifications and invitations are not emailed. Set " +
	"EMAIL_URL and EMAIL_SENDER on every manager."

// setEmail handles both forms of the panel. Only that for the confirmation has a code.
func (ui *UI) setEmail(v *request) error {
	address, code := strings.Clone(v.FormValue("email")), v.FormValue("code")
	done, err := ui.changeEmail(v, address, code)
	if err == nil {
		ui.setFlash(v.Ctx, flash{Text: done})
		return v.Redirect("/account/")
	}
	status, fields, message, show := formError(v.Ctx, err)
	if !show {
		return err
	}
	p, err := ui.accountPage(v)
	if err != nil {
		return err
	}
	mail := &p.Mail
	if mail.Code.Errors, mail.Address.Errors = fields["code"], fields["email"]; len(fields) == 0 {
		mail.Address.Errors = []msg.Text{message}
	}
	if code == "" {
		mail.Address.Value = address
	}
	return render(v.Ctx, status, p)
}

func (ui *UI) changeEmail(v *request, address, code string) (done msg.Text, err error) {
	if code != "" {
		return "Your email address was confirmed.", ui.svc.Notices.ConfirmAddress(v.UserContext(), v.Actor, code)
	}
	sent, err := ui.svc.Notices.EnterAddress(v.UserContext(), v.Actor, address)
	switch {
	case sent:
		return "A confirmation code was sent to your email address.", err
	case strings.TrimSpace(address) == "":
		return "Your email address was removed.", err
	}
	return "Your email address was saved.", err
}
