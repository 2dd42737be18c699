package webui

import (
	"io"
	"maps"
	"slices"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/service/apps"
	"kiosc/manager/web/incoming"
)

// parametersPage asks a visitor for what the app is to start with.
type parametersPage struct {
	frame
	ID, Name, Next string
	Fields         []field
	// Replaces is apps.Choice.Replaces, and Exclusive whether that seat is a per-user instance.
	Replaces  string
	Exclusive bool
}

var parametersTemplate = parse("parameters.html")

// Render writes the page.
func (p parametersPage) Render(w io.Writer) error { return parametersTemplate.Execute(w, p) }

// lobbyKeys are the lobby's own query parameters: the URL in the app, and the confirmation of a switch.
var lobbyKeys = []string{"next", "anew"}

// arrival is what a request to the lobby asks for.
type arrival struct {
	apps.Choice
	// next is the URL in the app, with every query parameter that is not one of Values.
	next appTarget
}

func (ui *UI) arrivalAt(v *request, view apps.ContainerView) (arrival, error) {
	next, query := v.FormValue("next"), withoutKeys(rawQuery(v.Ctx), lobbyKeys...)
	// The values in next count even if its path is rejected. Later sources override earlier ones.
	requested := make(map[string]string)
	for _, source := range []string{parseAppTarget(next).query, v.Request().PostArgs().String(), query} {
		maps.Copy(requested, apps.RequestedValues(source))
	}
	choice, err := ui.svc.Apps.Choose(v.Actor, view.Container.ID, requested)
	if err != nil {
		return arrival{}, err
	}
	for name := range choice.Requested { // those in next were still escaped when the request was checked
		if err := incoming.CheckText(spec.ValuePrefix+name, requested[name]); err != nil {
			return arrival{}, err
		}
	}
	target := nextInApp(view, next)
	target.query = joinQueries(target.query, query)
	return arrival{choice, target.withoutValues(choice.Values)}, nil
}

// target keeps the values in the app's URL, so that a reload, a bookmark or a copied URL asks for the same ones.
func (a *arrival) target() string { return a.next.withValues(a.Values).String() }

// askForValues shows the form for the parameters. Submitting it also confirms a switch.
func (ui *UI) askForValues(v *request, view apps.ContainerView, a arrival) error {
	parameters, err := ui.svc.Apps.Parameters(v.Actor, view.Container.ID)
	if err != nil {
		return err
	}
	page := parametersPage{
		frame:     ui.frameAbout(v, view.Spec().Title),
		ID:        view.Container.ID,
		Name:      view.Spec().Title,
		Next:      a.next.String(),
		Replaces:  a.Replaces,
		Exclusive: view.Exclusive(),
	}
	for _, p := range parameters {
		f := parameterField(p, a.Values[p.Name])
		if !a.Undecided {
			f.Errors = a.Invalid[p.Name]
		}
		if current := a.Current(p.Name); current != "" {
			f.Help = msg.New("Current value: %s", optionLabel(f.Options, current))
		}
		if p.Kind == spec.FileParameter && len(p.Files) == 0 {
			f.Errors = []msg.Text{"The project has no files to select. Ask its owner to upload one."}
		}
		if len(f.Errors) > 0 && len(f.Options) > 0 { // or the browser would select the first option
			f.Options = slices.Insert(f.Options, 0, option{})
		}
		page.Fields = append(page.Fields, f)
	}
	return render(v.Ctx, fiber.StatusOK, page)
}

func parameterField(p apps.Parameter, value string) field {
	f := field{Name: spec.ValuePrefix + p.Name, Label: msg.Verbatim(p.Name), Named: true, Names: true, Value: value,
		Required: true}
	// A number is a text field, because the numeric keyboard of a phone has no decimal point or minus sign.
	switch p.Kind {
	case spec.ChoiceParameter:
		f.Kind = "select"
		for _, choice := range p.Choices {
			f.Options = append(f.Options, option{choice, msg.Verbatim(choice)})
		}
	case spec.FileParameter:
		f.Kind = "select"
		for _, file := range p.Files {
			f.Options = append(f.Options, option{file.ID, msg.Verbatim(file.Path)})
		}
	}
	return f
}

func optionLabel(options []option, value string) msg.Text {
	if i := slices.IndexFunc(options, func(o option) bool { return o.Value == value }); i >= 0 {
		return options[i].Label
	}
	return msg.Verbatim(value)
}
