package webui

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

func (ui *UI) registerHistory(app *fiber.App) {
	app.Get("/containers/history/:container", ui.page(ui.history))
}

// versionRow is a definition that a container has or had.
type versionRow struct {
	Number  uint64
	Time    when
	By, Via string // By is empty where nobody knows
	// Changes name what is different from the version before; none for the oldest that is kept.
	Changes []msg.Text
	// TakeBack leads to the form that is filled with this version; empty for the present one, and for who may not
	// change the container.
	TakeBack string
	// From and To say that the version is compared.
	From, To bool
}

// differenceRow is something in which two versions differ.
type differenceRow struct {
	Label         msg.Text
	Before, After msg.Text
}

type historyPage struct {
	frame
	ID, Name    string
	Trail       []crumb
	Versions    []versionRow
	From, To    uint64 // are compared
	Differences []differenceRow
}

var historyTemplate = parse("history.html", "versions.html")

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
	trail, err := ui.containerTrail(v, view.Project)
	if err != nil {
		return err
	}
	p := historyPage{
		frame:    ui.frame(v, msg.New("History of %s", view.Title)),
		ID:       view.Container.ID,
		Name:     view.Title,
		Trail:    append(trail, crumb{msg.Verbatim(view.Title), "/containers/detail/" + view.Container.ID}),
		Versions: ui.versionRows(view, all),
	}
	if len(all) > 1 {
		p.From, p.To = versionIn(v, "from", all, 1), versionIn(v, "to", all, 0)
		for i := range p.Versions {
			row := &p.Versions[i]
			row.From, row.To = row.Number == p.From, row.Number == p.To
		}
		for _, d := range all.Differences(p.From, p.To) {
			p.Differences = append(p.Differences, differenceOf(d))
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

func (ui *UI) versionRows(view apps.ContainerView, all apps.History) (rows []versionRow) {
	for i, version := range all {
		row := versionRow{Number: version.Number, Time: ui.date(version.Time), By: version.By, Via: version.Via}
		if i+1 < len(all) {
			for _, d := range all.Differences(all[i+1].Number, version.Number) {
				row.Changes = append(row.Changes, d.Label)
			}
		} else if version.User != "" && version.Number == 1 {
			row.Changes = []msg.Text{"Created"}
		}
		if i > 0 && view.Rights[auth.EditContainer] {
			row.TakeBack = fmt.Sprintf("/containers/update/%s?version=%d", view.Container.ID, version.Number)
		}
		rows = append(rows, row)
	}
	return rows
}

func differenceOf(d apps.Difference) differenceRow {
	if d.Secret {
		return differenceRow{d.Label, secretInWords(d.Before, "a value (secret)"),
			secretInWords(d.After, "another value (secret)")}
	}
	at := slices.IndexFunc(spec.Fields, func(f spec.Field) bool { return f.Name == d.Field })
	if d.Variable != "" || at < 0 {
		return differenceRow{d.Label, msg.Verbatim(d.Before), msg.Verbatim(d.After)}
	}
	f := spec.Fields[at]
	return differenceRow{d.Label, inWords(f, d.Before), inWords(f, d.After)}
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
		return fault.New(fault.NotFound, "This version of the container is no longer kept.")
	}
	view.Spec = version.Spec
	p.Filled = msg.New("Filled in from version %d. Nothing is saved yet.", number)
	if version.By != "" {
		p.Filled = msg.New("Filled in from version %d, made by %s. Nothing is saved yet.", number, version.By)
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
		p.Filled = msg.New("%s Secret values stay as they are now.", p.Filled)
	}
	return nil
}
