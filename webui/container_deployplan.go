package webui

import (
	"errors"
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/environment/summary"
	"kiosc/cluster/msg"
	"kiosc/manager/service/deploy"
)

// deployPage is the form that confirms a deployment.
type deployPage struct {
	formPage
	// Plan is empty if the deployment is invalid.
	Plan            []planRow
	Warnings, Notes []msg.Text
	// Undecided means that the form leads to the plan, and deploys nothing yet.
	Undecided bool
	// Question says why the user must choose one of Candidates.
	Question   msg.Text
	Candidates []candidateRow
}

// planRow is a part of the plan with its source. It has either a value or packages.
type planRow struct {
	Label, Source msg.Text
	Value         string
	Packages      []string
}

// Long reports whether the packages are folded up.
func (r planRow) Long() bool { return len(r.Packages) > 24 }

// Count is the number of packages.
func (r planRow) Count() msg.Text { return msg.Plural(len(r.Packages), "%d package", "%d packages") }

type candidateRow struct {
	Value, MainFile, Runtime string
}

var deployTemplate = parse("deploy.html")

// Render writes the page.
func (p deployPage) Render(w io.Writer) error { return deployTemplate.Execute(w, p) }

// refuse shows the form with a problem. A question is no error of a field.
func (p *deployPage) refuse(c *fiber.Ctx, problem error) error {
	status, show := p.explain(c, hiddenAsMessage(problem))
	if !show {
		return problem
	}
	for i := 0; i < len(p.Fields) && len(p.Candidates) > 0; i++ {
		if f := &p.Fields[i]; len(f.Errors) > 0 {
			p.Question, p.Error, f.Errors = msg.Join(" ", f.Errors...), "", nil
		}
	}
	return render(c, status, p)
}

// candidateSeparator cannot be in the name of a runtime.
const candidateSeparator = "/"

// withCandidate lets the chosen candidate decide the runtime and the main file.
func withCandidate(value func(string) string) func(string) string {
	runtime, file, chosen := strings.Cut(value("candidate"), candidateSeparator)
	return func(name string) string {
		switch {
		case chosen && name == "runtime":
			return runtime
		case chosen && name == "main_file":
			return file
		}
		return value(name)
	}
}

// candidateRows takes the titles of the runtimes by name.
func candidateRows(problem error, titles map[string]string) (rows []candidateRow) {
	if choice, ok := errors.AsType[*deploy.ChoiceError](problem); ok {
		for _, c := range choice.Shortlist() {
			value := c.Runtime + candidateSeparator + c.MainFile
			rows = append(rows, candidateRow{value, c.MainFile, titles[c.Runtime]})
		}
	}
	return rows
}

func planRows(plan *deploy.Result, titles map[string]string) (rows []planRow) {
	if plan.Runtime != "" {
		rows = append(rows, planRow{Label: "Template", Value: titles[plan.Runtime], Source: plan.RuntimeSource.Text()})
	}
	if file := plan.Spec.MainFile; file != "" {
		rows = append(rows, planRow{Label: "Main file", Value: file, Source: plan.MainFileSource.Text()})
	}
	d := plan.Dependencies
	if d == nil {
		return rows
	}
	rows = append(rows, planRow{
		Label:  "Interpreter",
		Value:  summary.Interpreter(d.Language, d.Version),
		Source: summary.Origin(d.VersionSource),
	})
	for _, group := range d.Groups() {
		rows = append(rows, planRow{Label: "Packages", Packages: group.Packages, Source: summary.Origin(group.Source)})
	}
	return rows
}
