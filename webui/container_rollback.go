package webui

import (
	"io"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
)

type rollbackPage struct {
	frame
	comparison
	ID, Name string
	Trail    []crumb
	// Hash is empty if the revision has no recorded image. Local means that the image has no registry digest.
	Image, Hash    string
	Local, Pushed  bool
	FileServer     bool
	OwnImage       bool // each Docker host builds the image, so a pin has no effect
	Message        string
	Restart        msg.Text
	DroppedSecrets string
	Secrets        []field
	Error          msg.Text
	// Blocked hides the submit button.
	Blocked bool
}

var rollbackTemplate = parse("rollback.html", "versions.html")

// Render writes the page.
func (p rollbackPage) Render(w io.Writer) error { return rollbackTemplate.Execute(w, p) }

// secretField is the prefix of the form fields for secret values.
const secretField = "secret."

func (ui *UI) planRollback(v *request) (plan apps.RollbackPlan, err error) {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return plan, err
	}
	text := v.FormValue("revision")
	revision, err := strconv.ParseUint(text, 10, 64)
	if text != "" && (err != nil || revision == 0) {
		return plan, state.ErrNoRevision
	}
	return ui.svc.Apps.PlanRollback(v.Actor, container, revision)
}

func (ui *UI) showRollback(v *request) error { return ui.renderRollback(v, fiber.StatusOK, "") }

func (ui *UI) renderRollback(v *request, status int, refusal msg.Text) error {
	plan, err := ui.planRollback(v)
	if err != nil {
		return err
	}
	c, target := &plan.Container, &plan.Target
	trail, err := ui.containerTrail(v, c.Project)
	if err != nil {
		return err
	}
	changes, err := ui.compareAll(v, c.ID, c.Revision, target.Number, plan.Differences)
	if err != nil {
		return err
	}
	p := rollbackPage{
		frame:      ui.frame(v, "Rollback"),
		comparison: changes,
		ID:         c.ID,
		Name:       c.Spec.Title,
		Trail: append(trail, crumb{msg.Verbatim(c.Spec.Title), "/containers/detail/" + c.ID},
			crumb{"Revisions", "/containers/history/" + c.ID}),
		Image:          target.Image(),
		FileServer:     target.Image() == spec.StaticImage,
		OwnImage:       spec.BuiltOnEachHost(target.Image()),
		Message:        target.Message,
		Hash:           target.Resolved.Hash(),
		Local:          target.Resolved.Digest == "",
		Pushed:         target.PushedImage,
		Restart:        restartText(&plan),
		DroppedSecrets: strings.Join(plan.DroppedSecrets, ", "),
		Error:          refusal,
	}
	if plan.Restarts {
		current := c.Workload()
		p.Restart = msg.Join(" ", p.Restart, current.StorageWarning())
	}
	if plan.Conflict != nil {
		p.Error, p.Blocked = plan.Conflict.Sentence(), true
	}
	for _, key := range plan.MissingSecrets {
		p.Secrets = append(p.Secrets, field{Name: secretField + key, Label: msg.New("Secret value of %s", key),
			Kind: "password", Required: true, Help: "The app no longer has this secret."})
	}
	return render(v.Ctx, status, p)
}

func restartText(plan *apps.RollbackPlan) msg.Text {
	switch {
	case plan.RemovesUserInstances():
		return "All per-user instances are removed. Their users may lose unsaved work."
	case plan.Restarts:
		return "The app restarts. Its users may lose unsaved work."
	case plan.Container.Status.Active():
		return "The app does not need a restart."
	}
	return "The app stays stopped. The rollback takes effect at its next start."
}

func (ui *UI) rollback(v *request) error {
	plan, err := ui.planRollback(v)
	if err != nil {
		return err
	}
	in := apps.RollbackInput{Revision: plan.Target.Number, Secrets: make(map[string]string)}
	if in.Current, err = strconv.ParseUint(v.FormValue("current_revision"), 10, 64); err != nil {
		return errStalePage
	}
	for _, key := range plan.MissingSecrets {
		if value := v.FormValue(secretField + key); value != "" {
			in.Secrets[key] = value
		}
	}
	plan, err = ui.svc.Apps.Rollback(v.UserContext(), v.Actor, plan.Container.ID, in)
	if err != nil {
		status, fields, message, show := formError(v.Ctx, err)
		if !show {
			return err
		}
		return ui.renderRollback(v, status, (&fault.Error{Message: message, Fields: fields}).Sentence())
	}
	ui.setFlash(v.Ctx, flash{Text: rollbackText(&plan)})
	return v.Redirect("/containers/detail/" + plan.Container.ID)
}

func rollbackText(plan *apps.RollbackPlan) msg.Text {
	if plan.Restarts {
		return msg.New("The rollback to revision %d has started.", plan.Target.Number)
	}
	return msg.New("Rolled back to revision %d.", plan.Target.Number)
}

// pinNotice explains a pinned image to the users who can see the history.
func pinNotice(view apps.ContainerView) msg.Text {
	if view.Status().Pinned.ID == "" || !view.Page().RevisionsTab || spec.BuiltOnEachHost(view.Spec().Image()) {
		return ""
	}
	return msg.New("A rollback pinned the image to %s, regardless of the pull policy. To unpin it, select Update "+
		"image, or change the image, tag or pull policy.", human.ID(view.Status().Pinned.Hash()))
}
