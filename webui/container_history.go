package webui

import (
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/deploy"
)

func (ui *UI) registerHistory(app *fiber.App) {
	app.Get(revisionsPath+":container", ui.page(ui.history))
	app.Get(diffPath+":container", ui.page(ui.showDiff))
	app.Get("/containers/rollback/:container", ui.page(ui.showRollback))
	app.Post("/containers/rollback/:container", ui.page(ui.rollback))
}

// versionRow is a revision in the history.
type versionRow struct {
	Container        string
	Number, Restores uint64
	Time             when
	By, Via          string // By is empty if the user is unknown
	Message          string
	// Hash and ShortHash are empty if no image was recorded. FileServer marks the image of static sites.
	Image, Hash, ShortHash string
	Pushed, FileServer     bool
	// Changes and Code list the differences from the previous revision.
	Changes             msg.Text
	Code                codeChanges
	Current, CanRestore bool
	// Failed and Automatic are as in state.Revision.
	Failed, Automatic bool
	// Installed means that the revision has dependencies.
	Installed bool
	// From and To mark the compared revisions.
	From, To bool
}

// comparison lists the differences between two revisions.
type comparison struct {
	From, To    uint64
	Differences []differenceRow
	Code        codeChanges
}

func compare(from, to uint64, differences []apps.Difference) comparison {
	c := comparison{From: from, To: to}
	for _, d := range differences {
		if d.Field != spec.FieldBundle { // the changed files take the place of its digest
			c.Differences = append(c.Differences, differenceOf(d))
		}
	}
	return c
}

// differenceRow is something in which two versions differ.
type differenceRow struct {
	Label         msg.Text
	Before, After []diffSpan
}

// historyPage is the Revisions tab.
type historyPage struct {
	appFrame
	Versions []versionRow
	comparison
}

var historyTemplate = parse("history.html", "detail_frame.html", "versions.html")

// Render writes the page.
func (p historyPage) Render(w io.Writer) error { return historyTemplate.Execute(w, p) }

func (ui *UI) history(v *request) error {
	view, err := ui.container(v)
	if err != nil {
		return err
	}
	all, err := ui.svc.Apps.History(v.Actor, view.ID)
	if err != nil {
		return err
	}
	summaries, err := ui.svc.Deploy.Summaries(v.UserContext(), v.Actor, view.ID)
	if err != nil {
		return err
	}
	p := historyPage{Versions: ui.versionRows(view, all, summaries)}
	if p.appFrame, err = ui.appFrame(v, view, revisionsPath); err != nil {
		return err
	}
	if len(all) > 1 {
		from, to := versionIn(v, "from", all, 1), versionIn(v, "to", all, 0)
		if p.comparison, err = ui.compareAll(v, view.Container.ID, from, to, all.Differences(from, to)); err != nil {
			return err
		}
		for i := range p.Versions {
			row := &p.Versions[i]
			row.From, row.To = row.Number == p.From, row.Number == p.To
		}
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// versionIn is the version that the address names; else the one at a place of the history.
func versionIn(v *request, name string, all apps.History, otherwise int) uint64 {
	number, _ := strconv.ParseUint(v.Query(name), 10, 64)
	if _, there := all.Version(number); there {
		return number
	}
	return all[otherwise].Number
}

func (ui *UI) versionRows(view apps.ContainerView, all apps.History,
	summaries map[uint64]deploy.Changes) (rows []versionRow) {
	for i, r := range all {
		if r.Number > 1 && r.By == "" && r.Via == "" {
			r.By = "Kiosc" // a start without a user has resolved a new image
		}
		summary := summaries[r.Number]
		summary.To = r.Number // even without a summary, the link leads to the changes
		code := codeChangesOf(view.Container.ID, summary, shownChanges)
		if i+1 == len(all) || r.Bundle == all[i+1].Bundle && len(code.Packages) == 0 {
			code.Href = ""
		}
		rows = append(rows, versionRow{
			Container:  view.Container.ID,
			Number:     r.Number,
			Restores:   r.Restores,
			Time:       ui.date(r.Time),
			By:         r.By,
			Via:        r.Via,
			Image:      r.Image(),
			FileServer: r.Image() == spec.StaticImage,
			Message:    r.Message,
			Pushed:     r.PushedImage,
			Hash:       r.Resolved.Hash(),
			ShortHash:  human.ID(r.Resolved.Hash()),
			Changes:    changesOf(all[i:], len(code.Files) > 0),
			Current:    i == 0,
			Failed:     r.Failed,
			Automatic:  r.Automatic,
			Code:       code,
			Installed:  r.Dependencies != "",
			CanRestore: i > 0 && view.Rights[auth.EditContainer],
		})
	}
	return rows
}

// changesOf summarizes the newest revision of a history. It omits the code if the files are listed.
func changesOf(h apps.History, listsFiles bool) msg.Text {
	switch {
	case h[0].Number == 1 && h[0].User != "":
		return "Created"
	case len(h) == 1:
		return "Oldest available revision"
	}
	var labels []msg.Text
	for _, d := range h.Differences(h[1].Number, h[0].Number) {
		if d.Field != spec.FieldBundle || !listsFiles {
			labels = append(labels, d.Label)
		}
	}
	return msg.Join(", ", labels...)
}

func differenceOf(d apps.Difference) differenceRow {
	row := differenceRow{Label: d.Label}
	at := slices.IndexFunc(spec.Fields, func(f spec.Field) bool { return f.Name == d.Field })
	switch {
	case d.Secret && d.Before == "":
		row.After = wholeValue("secret value")
	case d.Secret:
		row.Before, row.After = wholeValue("secret value"), wholeValue(secretInWords(d.After, "new secret value"))
	case d.Field == "image_digest":
		row.Before, row.After = diffWords(human.ID(d.Before), human.ID(d.After))
	case at >= 0 && (spec.Fields[at].Value.Input == spec.InputCheck || spec.Fields[at].Value.Input == spec.InputSelect):
		f := spec.Fields[at]
		row.Before, row.After = wholeValue(inWords(f, d.Before)), wholeValue(inWords(f, d.After))
	default:
		row.Before, row.After = diffWords(d.Before, d.After)
	}
	return row
}

// secretInWords tells of a secret value whether there is one.
func secretInWords(value string, text msg.Text) msg.Text {
	if value == "" {
		return ""
	}
	return text
}

// takeBack fills the form for an update with the version that the address names, if it names one. Nothing is changed
// before the form is sent, as with any update.
func (ui *UI) takeBack(v *request, p *specPage, view *apps.ContainerView) error {
	if v.Query("version") == "" {
		return nil
	}
	all, err := ui.svc.Apps.History(v.Actor, view.ID)
	if err != nil {
		return err
	}
	number, _ := strconv.ParseUint(v.Query("version"), 10, 64)
	version, there := all.Version(number)
	if !there {
		return state.ErrNoRevision
	}
	*view.Spec() = version.Spec
	p.Filled = msg.New("The form shows the settings of revision %d. Save to apply them.", number)
	if version.By != "" {
		p.Filled = msg.New("The form shows the settings of revision %d by %s. Save to apply them.", number,
			version.By)
	}
	var missing []string
	for _, name := range version.SecretKeys {
		if view.Container.Secrets[name] == nil {
			missing = append(missing, name)
		}
	}
	switch {
	case len(missing) > 0:
		p.Filled = msg.New("%s Enter the secret values again: %s.", p.Filled, strings.Join(missing, ", "))
	case len(version.SecretKeys) > 0:
		p.Filled = msg.New("%s Secret values remain unchanged.", p.Filled)
	}
	return nil
}
