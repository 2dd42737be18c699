package webui

import (
	"cmp"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/deploy"
	"kiosc/manager/service/templates"
)

const deployPath = "/containers/deploy/"

func (ui *UI) registerDeploy(app *fiber.App) {
	app.Post(selectCodePath+":project<guid>", ui.uploading(ui.selectCode))
	app.Post(uploadCodePath+":project<guid>", ui.uploading(ui.uploadCode))
	app.Get(deployPath+":project<guid>", ui.page(ui.showClients))
	app.Post(deployPath+":project<guid>", ui.page(ui.deploy))
	app.Get(codePath+":container", ui.page(ui.showCode))
	app.Get(codePath+":container/download", ui.page(ui.downloadCode))
	app.Get(packagesPath+":container", ui.page(ui.showPackages))
}

func (ui *UI) deploy(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	return ui.deployFrom(v, project, func(name string) string { return strings.Clone(v.FormValue(name)) })
}

// newApp is the value of the field "reviewed" if the form has shown that the deployment creates an app.
const newApp = "new"

// deployFrom deploys an uploaded bundle if the user has seen which app that creates or updates. Otherwise it shows the
// form with the result of a dry run.
func (ui *UI) deployFrom(v *request, project string, value func(name string) string) error {
	if err := ui.svc.Bundles.MayUpload(v.Actor, project); err != nil {
		return err
	}
	value = withCandidate(value)
	in := deploy.Input{
		UpdatePackages: value("update_packages") != "",
		Container:      value("container"),
		Title:          value("title"),
		DefaultTitle:   value("name"),
		Bundle:         value("bundle"),
		Runtime:        value("runtime"),
		Config:         value("config"),
		Settings:       enteredSettings(value),
		Message:        value(apps.FieldMessage),
		DryRun:         true,
	}
	plan, problem := ui.svc.Deploy.Deploy(v.UserContext(), v.Actor, project, in)
	previews := value("preview") != "" || value("candidate") != "" // the user has not seen this plan
	if problem == nil && !previews && value("reviewed") == cmp.Or(plan.Container, newApp) {
		in.DryRun = false
		var done deploy.Result
		if done, problem = ui.svc.Deploy.Deploy(v.UserContext(), v.Actor, project, in); problem == nil {
			if done.Number == 0 {
				ui.setFlash(v.Ctx, flash{Text: "The app already runs this code, so nothing was changed."})
			} else if slices.Contains(done.Warnings, apps.MessageDropped) {
				ui.setFlash(v.Ctx, flash{Text: apps.MessageDropped})
			}
			return v.Redirect(detailPath + done.Container)
		}
	}
	p, err := ui.deployForm(v, project, value, &plan, problem)
	switch {
	case err != nil:
		return err
	case problem != nil:
		return p.refuse(v.Ctx, problem)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// hiddenAsMessage moves the errors of hidden fields, such as those in kiosc.yaml, above the form.
func hiddenAsMessage(err error) error {
	invalid, ok := errors.AsType[*fault.Error](err)
	if !ok {
		return err
	}
	shown := &fault.Error{Code: invalid.Code, Message: invalid.Message, Fields: maps.Clone(invalid.Fields)}
	var texts []msg.Text
	for _, name := range carriedFields {
		texts = append(texts, shown.Fields[name]...)
		delete(shown.Fields, name)
	}
	if len(texts) > 0 {
		shown.Message = msg.Join(" ", texts...)
	}
	return shown
}

// carriedFields pass the result of the upload through the form.
var carriedFields = []string{"bundle", "name", "container", deploy.FieldConfig, "skipped"}

func (ui *UI) deployForm(v *request, project string, value func(string) string, plan *deploy.Result,
	problem error) (p deployPage, err error) {
	p.formPage = formPage{
		frame:  ui.frame(v, "Deploy"),
		Action: deployPath + project,
		Submit: "Deploy",
		Cancel: "/containers/create/" + project,
	}
	if p.Trail, err = ui.containerTrail(v, project); err != nil {
		return p, err
	}
	if code, err := ui.svc.Bundles.Code(v.UserContext(), v.Actor, project, value("bundle")); err == nil {
		p.Text = msg.New("Uploaded %s.", codeSize(code.Entries))
	}
	for line := range strings.Lines(value("skipped")) {
		if len(p.Lost) <= 2*(shownSkips+1) {
			p.Lost = append(p.Lost, msg.Verbatim(strings.TrimSpace(line)))
		}
	}
	if p.Warnings, p.Notes = plan.Warnings, plan.Notes; plan.Container != "" {
		p.Submit, p.Warning = "Update app", updateWarning(plan)
	}
	for _, name := range carriedFields {
		p.Fields = append(p.Fields, field{Name: name, Kind: "hidden", Value: value(name)})
	}
	p.Fields = append(p.Fields, field{Name: "reviewed", Kind: "hidden",
		Value: cmp.Or(plan.Container, value("container"), newApp)})
	if container := value("container"); container != "" {
		p.Cancel = codePath + url.PathEscape(container)
	} else {
		p.Fields = append(p.Fields, field{Name: "title", Label: "Title", Required: true, Max: spec.MaxTitle,
			Value: cmp.Or(value("title"), plan.Spec.Title, value("name"))})
	}
	all, err := ui.svc.Templates.Runtimes(v.Actor, project)
	titles := make(map[string]string)
	for _, r := range all {
		titles[r.Name] = r.Title
	}
	p.Plan, p.Candidates = planRows(plan, titles), candidateRows(problem, titles)
	if p.Undecided = problem != nil; p.Undecided {
		p.Submit = "Continue"
	}
	p.Fields = append(p.Fields, runtimeField(all, value("runtime"), plan, problem))
	p.Fields = append(p.Fields, planFields(value, plan, problem)...)
	p.Fields = append(p.Fields, messageField(value(apps.FieldMessage)))
	p.Fields = append(p.Fields, deploySettingFields(value)...)
	return p, err
}

// planFields returns the main file and the package update, if they apply.
func planFields(value func(string) string, plan *deploy.Result, problem error) (fields []field) {
	if value("main_file") != "" || plan.Spec.MainFile != "" || problem != nil {
		fields = append(fields, field{
			Name:  "main_file",
			Label: "Main file",
			Value: value("main_file"),
			Max:   spec.MaxPath,
			Help:  "Optional file that starts the app, such as app.py.",
		})
	}
	if value("update_packages") != "" || plan.Container != "" && plan.Spec.Installs() {
		fields = append(fields, field{
			Name:  "update_packages",
			Label: "Update packages",
			Kind:  "check",
			Value: value("update_packages"),
			Help:  "Installs the newest packages that the folder allows, instead of keeping their versions.",
		})
	}
	return fields
}

func updateWarning(plan *deploy.Result) msg.Text {
	var changed []msg.Text
	for _, d := range plan.Differences {
		if d.Field != spec.FieldBundle && d.Field != spec.FieldPackagesUpdated && !slices.Contains(changed, d.Label) {
			changed = append(changed, d.Label)
		}
	}
	text := msg.New("This replaces the code of the existing app %s.", plan.Spec.Title)
	if len(changed) > 0 {
		text = msg.Join(" ", text, msg.New("These settings change too: %s.", msg.Join(", ", changed...)))
	}
	return text
}

// runtimeField leaves the choice to the service by default, which follows kiosc.yaml and an existing app's runtime.
func runtimeField(all []templates.Runtime, chosen string, plan *deploy.Result, problem error) field {
	f := field{Name: "runtime", Label: "Template", Kind: "select", Value: chosen, Options: []option{{"", "Automatic"}},
		Help: "The template provides the image and the command that run the code."}
	for _, r := range all {
		f.Options = append(f.Options, option{r.Name, msg.Verbatim(r.Title)})
		if chosen == "" && r.Name == plan.Runtime {
			f.Options[0].Label = msg.New("Automatic: %s", r.Title)
		}
	}
	if _, undecided := errors.AsType[*deploy.RuntimeError](problem); undecided {
		f.Options[0].Label = "Select a template."
	}
	return f
}
