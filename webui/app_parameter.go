package webui

import (
	"io"
	"maps"
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/service/apps"
	"kiosc/manager/web/incoming"
)

// valuePrefix begins the names of what links and forms say for an app's parameters, such as p.dataset=GSE123.
const valuePrefix = "p."

// parametersPage asks a visitor for what the app is to start with.
type parametersPage struct {
	frame
	ID, Name, Next string
	Fields         []field
	// Other says that the visitor has an own instance with other values, which ends.
	Other bool
}

var parametersTemplate = parse("parameters.html")

// Render writes the page.
func (p parametersPage) Render(w io.Writer) error { return parametersTemplate.Execute(w, p) }

// valuesFrom are the values that an address has for parameters, itself or in the address where the app is to be opened;
// nil for none. Names in the latter that the container does not declare belong to the app.
func valuesFrom(v *request, view apps.ContainerView) (values map[string]string, _ error) {
	take := func(query url.Values) {
		for name, all := range query {
			if name, ours := strings.CutPrefix(name, valuePrefix); ours {
				if values == nil {
					values = make(map[string]string)
				}
				values[name] = strings.TrimSpace(all[0])
			}
		}
	}
	if next, err := url.Parse(v.Query("next")); err == nil {
		query := next.Query()
		maps.DeleteFunc(query, func(name string, _ []string) bool { return !declares(view, name) })
		if err := incoming.CheckValues(query); err != nil { // these were still escaped when the request was checked
			return nil, err
		}
		take(query)
	}
	query, err := url.ParseQuery(string(v.Request().URI().QueryString()))
	if err == nil {
		take(query)
	}
	return values, nil
}

// declares reports whether a name in a query is that of one of the container's parameters.
func declares(view apps.ContainerView, name string) bool {
	name, prefixed := strings.CutPrefix(name, valuePrefix)
	return prefixed && view.Parameters[name] != ""
}

// queryOfValues is the reverse of valuesFrom.
func queryOfValues(values map[string]string) string {
	query := make(url.Values)
	for name, value := range values {
		query.Set(valuePrefix+name, value)
	}
	return query.Encode()
}

// withoutValues takes the values out of an address in an app.
func withoutValues(view apps.ContainerView, next string) string {
	path, query, _ := strings.Cut(next, "?")
	var kept []string
	for _, one := range strings.Split(query, "&") {
		if name, _, _ := strings.Cut(one, "="); one != "" && !declares(view, name) {
			kept = append(kept, one)
		}
	}
	if len(kept) == 0 {
		return path
	}
	return path + "?" + strings.Join(kept, "&")
}

// askForValues shows the form, unless the visitor has said what is needed or goes on with the instance that there is.
func (ui *UI) askForValues(v *request, view apps.ContainerView, next string,
	values map[string]string) (asked bool, err error) {
	if len(view.Parameters) == 0 || view.InPool() && (values == nil || maps.Equal(values, view.Instance.Values)) {
		return false, nil
	}
	parameters, err := ui.svc.Apps.Parameters(v.Actor, view.Container.ID)
	if err != nil {
		return false, err
	}
	other := view.Instance.Visitor != "" && v.Query("anew") == ""
	page := parametersPage{frame: ui.frameAbout(v, view.Title), ID: view.Container.ID, Name: view.Title, Next: next,
		Other: other}
	wrong := false
	for _, p := range parameters {
		f := parameterField(p, values[p.Name])
		if values != nil {
			if text := p.Check(f.Value); text != "" {
				f.Errors, wrong = []msg.Text{text}, true
			}
		}
		page.Fields = append(page.Fields, f)
	}
	if values != nil && !wrong && !other {
		return false, nil
	}
	return true, render(v.Ctx, fiber.StatusOK, page)
}

func parameterField(p apps.Parameter, value string) field {
	f := field{Name: valuePrefix + p.Name, Label: msg.Verbatim(p.Name), Named: true, Names: true, Value: value,
		Required: true}
	switch p.Kind {
	case spec.NumberParameter:
		f.Kind = "number"
	case spec.ChoiceParameter:
		f.Kind = "select"
		for _, choice := range p.Choices {
			f.Options = append(f.Options, option{choice, msg.Verbatim(choice)})
		}
	case spec.FileParameter:
		f.Kind = "select"
		for _, file := range p.Files {
			f.Options = append(f.Options, option{file.ID, msg.Verbatim(file.Name)})
		}
	}
	return f
}
