package webui

import (
	"cmp"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/auth"
	"kiosc/manager/service/projects"
)

// choosePage asks which project a link is meant for.
type choosePage struct {
	frame
	Projects []option
	Pager    pager
}

var chooseTemplate = parse("choose.html")

// Render writes the page.
func (p choosePage) Render(w io.Writer) error { return chooseTemplate.Execute(w, p) }

// chooseProject leads to the form of a project, with all that the address has for it. Authors of images link here.
func (ui *UI) chooseProject(v *request) error {
	all, err := ui.svc.Projects.Entries(v.Actor)
	if err != nil {
		return err
	}
	p := choosePage{frame: ui.frame(v, "Create app")}
	all = slices.DeleteFunc(all, func(e *projects.Entry) bool { return e.Category || !e.Can(auth.CreateContainer) })
	q, query := queryOf(v).findingBy("Project"), rawQuery(v.Ctx)
	q.keep, _ = url.ParseQuery(query) // the form skips what it cannot read, too
	if q.keep.Has("find") || q.keep.Has("page") {
		q.keep.Del("find")
		q.keep.Del("page")
		query = q.keep.Encode()
	}
	all, p.Pager = pageOf(q, "/containers/create/", all,
		func(e *projects.Entry) []string { return []string{e.FullTitle} })
	for _, e := range all {
		p.Projects = append(p.Projects, option{"/containers/create/" + e.ID + "?" + query, msg.Verbatim(e.FullTitle)})
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// prefill takes values over into a new definition: those of the container that the address names as from, then those of
// fields that it names themselves. What can't be read is left out.
func (ui *UI) prefill(v *request, p *specPage, def *spec.Spec) error {
	if from := v.Query("from"); from != "" {
		original, err := ui.svc.Apps.Container(v.Actor, strings.Clone(from))
		if err != nil {
			return err
		}
		*def = *original.Spec()
		if t := original.From; t != nil { // else the copy would be refused for a template that isn't there
			p.From = t.ID
		}
		def.Title = cut(original.Spec().Title, spec.MaxTitle-len(copyOf)) + copyOf
		p.Filled = msg.New("Filled in from %s. Nothing is saved yet.", original.Spec().Title)
		if note := p.dropForeignCode(def, original.Container.Project); note != "" {
			p.Filled = msg.Join(" ", p.Filled, note)
		}
		if len(def.SecretKeys) > 0 {
			p.Filled = msg.New("%s Enter the secret values again: %s.", p.Filled, strings.Join(def.SecretKeys, ", "))
		}
	}
	for _, f := range spec.Fields {
		if f.Value.Input == spec.InputPassword || f.Name == spec.FieldBundle { // the form would not show it
			continue
		}
		if text := strings.Clone(v.Query(f.Name)); text != "" && f.Value.SetText(def, text) == "" {
			p.Filled = cmp.Or(p.Filled, "This form was filled in from a link. Review the settings before you save.")
		}
	}
	return nil
}

// original returns the stored definition that a submitted form was filled from, so that unedited fields are not parsed
// again. If it has been deleted meanwhile, all values count as entered.
func (ui *UI) original(v *request, p *specPage) (_ spec.Spec, ok bool) {
	if c, err := ui.svc.Apps.Container(v.Actor, p.CopyOf); err == nil {
		c.Spec().RegistryPassword = "" // its secret is not copied, and an empty field would keep the mask
		p.dropForeignCode(c.Spec(), c.Container.Project)
		return *c.Spec(), true
	}
	t, err := ui.svc.Templates.Template(v.Actor, p.From)
	return t.Spec, err == nil
}

// copyOf ends the title of a copy.
const copyOf = " (copy)"

// cut is the beginning of a text, of at most so many bytes.
func cut(text string, most int) string { return strings.ToValidUTF8(text[:min(len(text), most)], "") }
