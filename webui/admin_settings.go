package webui

import (
	"errors"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/site"
)

const (
	settingsPath = "/kioscadmin/overview/settings"
	settingPath  = "/kioscadmin/settings/"
)

func (ui *UI) registerSettings(app *fiber.App) {
	app.Get(settingsPath, ui.page(ui.adminSettings))
	app.Get(settingPath+":variable", ui.page(ui.showSetting))
	app.Post(settingPath+":variable", ui.page(ui.setSetting))
}

// settingRow is a setting that can be changed here.
type settingRow struct {
	site.Setting
	Value msg.Text
	SetAt when
	// FixedBy are the managers that have another value by themselves.
	FixedBy msg.Text
}

// settingsSection are settings that belong together.
type settingsSection struct {
	Title msg.Text
	Rows  []settingRow
	// Fixed are those that only a start of the managers can change.
	Fixed []site.Setting
}

type settingsPage struct {
	adminFrame
	Sections []settingsSection
}

var settingsTemplate = parse("admin_settings.html", "admin.html")

// Render writes the page.
func (p settingsPage) Render(w io.Writer) error { return settingsTemplate.Execute(w, p) }

func (ui *UI) adminSettings(v *request) error {
	all, err := ui.svc.Site.Settings(v.Actor)
	if err != nil {
		return err
	}
	p := settingsPage{adminFrame: ui.adminFrame(v, "settings")}
	for _, s := range all {
		if s.Form == "file" && s.Source == "" {
			continue // the secret that could be in it has a row of its own
		}
		if last := len(p.Sections) - 1; last < 0 || p.Sections[last].Title != s.Section {
			p.Sections = append(p.Sections, settingsSection{Title: s.Section})
		}
		section := &p.Sections[len(p.Sections)-1]
		if s.Title == "" {
			section.Fixed = append(section.Fixed, s)
		} else {
			section.Rows = append(section.Rows, ui.settingRow(s))
		}
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) settingRow(s site.Setting) settingRow {
	row := settingRow{Setting: s, Value: settingText(s, s.Value)}
	if s.SetAt != nil {
		row.SetAt = ui.moment(*s.SetAt)
	}
	var managers []msg.Text
	for _, name := range slices.Sorted(maps.Keys(s.Fixed)) {
		managers = append(managers, msg.New("%s: %s", name, settingText(s, s.Fixed[name])))
	}
	row.FixedBy = msg.Join(", ", managers...)
	return row
}

// settingText is a value for people, who have no true and false.
func settingText(s site.Setting, value string) msg.Text {
	switch {
	case s.Form == "bool" && value == "true":
		return "yes"
	case s.Form == "bool" && value == "false":
		return "no"
	}
	return msg.Verbatim(value)
}

// settingForm is the form of a setting that can be changed here.
func (ui *UI) settingForm(v *request) (p formPage, variable string, err error) {
	all, err := ui.svc.Site.Settings(v.Actor)
	if err != nil {
		return p, "", err
	}
	at := slices.IndexFunc(all, func(s site.Setting) bool {
		return s.Variable == v.Params("variable") && s.Title != ""
	})
	if at < 0 {
		return p, "", fault.New(fault.NotFound, "There is no such setting.")
	}
	s := all[at]
	p = formPage{
		frame:  ui.frame(v, s.Title),
		Trail:  []crumb{{"Settings", settingsPath}},
		Fields: []field{settingField(s)},
		Text:   s.Help,
		Action: settingPath + s.Variable,
		Submit: "Save",
		Cancel: settingsPath,
	}
	if by := ui.settingRow(s).FixedBy; by != "" {
		p.Fields, p.NoSubmit, p.Warning = nil, true, msg.New("This is fixed by a variable or flag of managers (%s). "+
			"Take %s out there and restart them to change it here.", by, s.Variable)
	}
	return p, s.Variable, nil
}

// writtenAs says how people write values, by their forms.
var writtenAs = map[string]msg.Text{
	"time":    "Written as 90s, 5m or 12h.",
	"seconds": "Seconds, or a time such as 500ms.",
}

func settingField(s site.Setting) field {
	f := field{Name: "value", Label: "Value", Value: s.SetTo, Max: state.MaxSettingValue}
	if s.Form == "bool" {
		f.Kind = "select"
		f.Options = []option{{"", msg.New("Default (%s)", settingText(s, s.Default))}, {"true", "Yes"}, {"false", "No"}}
		if !slices.ContainsFunc(f.Options, func(o option) bool { return o.Value == s.SetTo }) {
			f.Options = append(f.Options, option{s.SetTo, msg.Verbatim(s.SetTo)}) // such as on, from a command
		}
		return f
	}
	help := []msg.Text{msg.New("Empty for the default, %s.", s.Default)}
	if s.Limits != "" {
		help = append(help, msg.New("%s.", msg.Capitalize(s.Limits)))
	}
	f.Help = msg.Join(" ", append(help, writtenAs[s.Form])...)
	return f
}

func (ui *UI) showSetting(v *request) error {
	p, _, err := ui.settingForm(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) setSetting(v *request) error {
	p, variable, err := ui.settingForm(v)
	if err != nil {
		return err
	}
	p.read(v.Ctx)
	values := map[string]string{variable: strings.Clone(v.FormValue("value"))}
	if _, err = ui.svc.Site.SetSettings(v.UserContext(), v.Actor, values); err != nil {
		var wrong *fault.Error
		if errors.As(err, &wrong) && wrong.Fields[variable] != nil { // the form calls it by another name
			wrong.Fields["value"] = wrong.Fields[variable]
			delete(wrong.Fields, variable)
		}
		return p.refused(v.Ctx, err)
	}
	ui.setFlash(v.Ctx, flash{Text: msg.New("%s was saved. All managers use it within a few seconds.", p.Title)})
	return v.Redirect(settingsPath)
}
