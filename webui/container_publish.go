package webui

import (
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/locale"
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
		Trail:     append(trail, crumb{"Versions", versionsPath + view.ID}),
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

// publish continues if the browser leaves, because the version then simply appears in the list.
func (ui *UI) publish(v *request) error {
	p, in, err := ui.publishPage(v)
	if err != nil {
		return err
	}
	if wantsJSON(v.Ctx) {
		actor, language := v.Actor, languageOf(v.Ctx)
		ui.stream(v.Ctx, func(to *stream) { ui.streamPublishing(to, language, actor, p.ID, in) })
		return nil
	}
	version, err := ui.svc.Versions.Publish(ui.done, v.Actor, p.ID, in, nil)
	if err == nil {
		return v.Redirect(publishedPage(&version))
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

func publishedPage(version *versions.View) string {
	return versionsPath + version.App + "?published=" + version.ID
}

// publishEvent is the progress or the result of publishing, for frontend/src/publish.ts.
type publishEvent struct {
	Step     string `json:"step,omitempty"`
	Error    string `json:"error,omitempty"`
	Location string `json:"location,omitempty"`
}

// publishEvery is how often the progress is sent, which also keeps reverse proxies from closing the connection.
const publishEvery = time.Second

func (ui *UI) streamPublishing(to *stream, l locale.Language, a auth.Actor, app string, in versions.Input) {
	var progress atomic.Pointer[versions.Progress]
	progress.Store(&versions.Progress{Step: "Publishing…"})
	result := make(chan publishEvent, 1)
	go func() {
		version, err := ui.svc.Versions.Publish(to.done, a, app, in, func(p versions.Progress) { progress.Store(&p) })
		if err == nil {
			result <- publishEvent{Location: publishedPage(&version)}
			return
		}
		if fault.CodeOf(err) == fault.Internal {
			ui.opts.Logger.Error("publishing a version failed", "container", app, "error", err)
		}
		result <- publishEvent{Error: l.Text(sentenceOf(err))}
	}()
	send := func(e publishEvent) {
		data, _ := json.Marshal(e)
		_ = to.send("data: %s\n\n", data) // the browser may have left
	}
	tick := time.NewTicker(publishEvery)
	defer tick.Stop()
	for {
		select {
		case e := <-result:
			send(e)
			return
		case <-tick.C:
			now := progress.Load()
			step := now.Step
			if now.Bytes > 0 {
				step = msg.New("%s (%s)", step, msg.Bytes(now.Bytes))
			}
			send(publishEvent{Step: l.Text(step)})
		}
	}
}
