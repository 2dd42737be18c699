package webui

import (
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/versions"
)

// publishPage shows what a revision's version would hold, and asks for its name.
type publishPage struct {
	frame
	ID        string
	Trail     []crumb
	Revisions field
	Name      field
	Contents  contentsPart
	// Problem is why the revision cannot be published, and Error why the last attempt has failed.
	Problem, Error msg.Text
}

var publishTemplate = parse("publish.html", "published_parts.html")

// Render writes the page.
func (p publishPage) Render(w io.Writer) error { return publishTemplate.Execute(w, p) }

func (ui *UI) publishPage(v *request) (p publishPage, in versions.Input, err error) {
	view, err := ui.container(v)
	if err != nil {
		return p, in, err
	}
	if !view.Rights[auth.PublishVersion] {
		return p, in, errNotAllowed
	}
	in = versions.Input{Name: strings.Clone(notation.Clean(v.FormValue("name"))), Revision: view.Revision}
	if text := v.FormValue("revision"); text != "" {
		if in.Revision, err = strconv.ParseUint(text, 10, 64); err != nil {
			return p, in, state.ErrNoRevision
		}
	}
	history, historyErr := ui.svc.Apps.History(v.Actor, view.ID)
	existing, listErr := ui.svc.Versions.List(v.Actor, view.ID)
	trail, err := ui.instanceTrail(v, view)
	if err := errors.Join(historyErr, listErr, err); err != nil {
		return p, in, err
	}
	p = publishPage{
		ID:        view.ID,
		Trail:     append(trail, crumb{"Published versions", versionsPath + view.ID}),
		Revisions: field{Name: "revision", Label: "Revision", Kind: "select", Value: strconv.FormatUint(in.Revision, 10)},
		Name: field{
			Name:     "name",
			Label:    "Name",
			Required: true,
			Max:      state.MaxVersionName,
			Value:    nextVersionName(existing),
			Help:     "Letters, digits, dots, dashes and underscores; it cannot be changed later.",
		},
	}
	for _, r := range history {
		number := strconv.FormatUint(r.Number, 10)
		label := msg.New("%s (%s)", number, msg.Time(r.Time.In(ui.opts.Zone), time.DateOnly))
		if r.Number == view.Revision {
			label = msg.New("%s (current)", number)
		}
		p.Revisions.Options = append(p.Revisions.Options, option{number, label})
	}
	plan, err := ui.svc.Versions.Plan(v.Actor, view.ID, versions.Input{Revision: in.Revision})
	if p.Contents = contentsOf(plan.Contents); err != nil && fault.CodeOf(err) != fault.Internal {
		p.Problem, err = sentenceOf(err), nil
	}
	return p, in, err
}

// nextVersionName suggests the first free name of the form v1.
func nextVersionName(existing []versions.View) string {
	for n := len(existing) + 1; ; n++ {
		name := "v" + strconv.Itoa(n)
		if !slices.ContainsFunc(existing, func(v versions.View) bool { return strings.EqualFold(v.Name, name) }) {
			return name
		}
	}
}

// sentenceOf is the text of an error, or of its first field.
func sentenceOf(err error) msg.Text {
	if refused, ok := errors.AsType[*fault.Error](err); ok && refused.Code != fault.Internal {
		return refused.Sentence()
	}
	return generalError
}

func (ui *UI) showPublish(v *request) error {
	p, _, err := ui.publishPage(v)
	if err != nil {
		return err
	}
	p.frame = ui.frame(v, "Publish a version")
	return render(v.Ctx, fiber.StatusOK, p)
}

// publish leads to the Versions tab, which shows the progress and the outcome.
func (ui *UI) publish(v *request) error {
	p, in, err := ui.publishPage(v)
	if err != nil {
		return err
	}
	started, err := ui.svc.Versions.StartPublish(v.UserContext(), v.Actor, p.ID, in)
	location := publishedPage(p.ID, started.ID)
	if wantsJSON(v.Ctx) {
		return respondToPublishScript(v, location, err)
	}
	if err == nil {
		return v.Redirect(location)
	}
	status, fields, message, show := formError(v.Ctx, err)
	if !show {
		return err
	}
	p.frame = ui.frame(v, "Publish a version")
	if p.Name.Value, p.Name.Errors = in.Name, fields["name"]; p.Name.Errors == nil && p.Problem == "" {
		p.Error = message
	}
	return render(v.Ctx, status, p)
}

func publishedPage(app, version string) string { return versionsPath + app + "?published=" + version }

// respondToPublishScript sends the last event that the script of an earlier release expects from the form.
func respondToPublishScript(v *request, location string, failure error) error {
	event := map[string]string{"location": location}
	if fault.CodeOf(failure) == fault.Internal {
		return failure
	} else if failure != nil {
		event = map[string]string{"error": languageOf(v.Ctx).Text(sentenceOf(failure))}
	}
	data, _ := json.Marshal(event) // strings cannot fail
	v.Set(fiber.HeaderContentType, "text/event-stream")
	return v.SendString("data: " + string(data) + "\n\n")
}
