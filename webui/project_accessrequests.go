package webui

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

func (ui *UI) registerAccessRequests(app *fiber.App) {
	app.Post(requestAccessPath, ui.page(ui.requestAccess))
	app.Get(requestAccessPath, ui.page(ui.buttonOn(galleryPath)))
	for path, h := range map[string]handler{"approve": ui.approveAccess, "decline": ui.declineAccess} {
		app.Post("/project/members/"+path+"/:project", ui.page(h))
		app.Get("/project/members/"+path+"/:project", ui.page(ui.buttonOn("/project/members/:project")))
	}
}

// accessRequestRow is a pending request on the Members page.
type accessRequestRow struct {
	User, Name, FullName, Email string
	App, AppTitle, Message      string
	Created                     when
	Choices                     []roleChoice
}

// accessRequestRows takes the roles that the user may assign.
func (ui *UI) accessRequestRows(v *request, project string, roles []state.Role) (rows []accessRequestRow, err error) {
	var choices []roleChoice
	for _, r := range roles {
		if r.Rank() <= state.Guest.Rank() {
			choices = append(choices, roleChoice{r, r == state.Guest})
		}
	}
	pending, err := ui.svc.Projects.AccessRequests(v.Actor, project)
	for _, r := range pending {
		rows = append(rows, accessRequestRow{
			User:     r.User,
			Name:     r.Requester.Name,
			FullName: r.Requester.FullName,
			Email:    r.Email,
			App:      r.Container,
			AppTitle: r.AppTitle,
			Message:  r.Message,
			Created:  ui.date(r.CreatedAt),
			Choices:  choices,
		})
	}
	return rows, err
}

func (ui *UI) approveAccess(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	given, err := ui.svc.Projects.ApproveAccess(v.UserContext(), v.Actor, project, v.FormValue("user"),
		state.Role(v.FormValue("role")))
	if err != nil {
		return ui.refusedMember(v, err)
	}
	ui.setFlash(v.Ctx, flash{Text: msg.New("The request was approved with the role %s.", msg.Enum(given.Role))})
	return v.Redirect("/project/members/" + project)
}

func (ui *UI) declineAccess(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	if err := ui.svc.Projects.DeclineAccess(v.UserContext(), v.Actor, project, v.FormValue("user")); err != nil {
		return ui.refusedMember(v, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "The request was declined. The user is not notified."})
	return v.Redirect("/project/members/" + project)
}
