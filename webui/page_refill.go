package webui

import (
	"slices"
	"strings"

	"kiosc/cluster/spec"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
)

// refill shows the form again with the template that was chosen in it. What somebody has typed stays: a field is filled
// in only where it still has the value of start, with which the form began, or that of the template chosen before. kept
// are fields that are never filled in.
func (ui *UI) refill(v *request, p specPage, start *spec.Spec, kept ...string) error {
	chosen, err := ui.svc.Templates.TemplateFor(v.Actor, strings.Clone(v.FormValue("picked")), p.Project, start.Volumes)
	if err != nil {
		return p.sendBackAs(v, start, "Select a template first.")
	}
	untouched := []*spec.Spec{start}
	if before, err := ui.svc.Templates.TemplateFor(v.Actor, p.From, p.Project, start.Volumes); err == nil {
		untouched = append(untouched, &before.Spec)
	}
	kept = append(kept, keptCode(start, &chosen.Spec)...)
	var stay []msg.Text
	for i, f := range spec.Fields {
		entered := strings.ReplaceAll(submitted(v, f, start), "\r\n", "\n")
		filled := f.Value.Text(&chosen.Spec)
		own := !slices.ContainsFunc(untouched, func(s *spec.Spec) bool { return f.Value.Text(s) == entered })
		p.Fields[i].Value = filled
		if own || slices.Contains(kept, f.Name) {
			p.Fields[i].keep(entered)
			if entered != filled && !p.hides(p.Fields[i]) {
				stay = append(stay, f.Label)
			}
		}
	}
	p.From, p.Picker.Value = chosen.ID, chosen.ID
	p.Filled = msg.New("The template %s was applied. Your changes are not saved yet.", chosen.Title)
	if len(stay) > 0 {
		p.Filled = msg.New("%s Not replaced: %s.", p.Filled, msg.Join(", ", stay...))
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// sendBackAs shows what was entered again, with a message.
func (p specPage) sendBackAs(v *request, start *spec.Spec, message msg.Text) error {
	spec := *start
	_ = p.read(v, &spec) // what is wrong with it is told when it is sent
	p.Error = message
	return render(v.Ctx, fiber.StatusBadRequest, p)
}
