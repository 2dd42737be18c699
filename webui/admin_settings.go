package webui

import (
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/manager/service/site"
)

const settingsPath = "/kioscadmin/overview/settings"

func (ui *UI) registerSettings(app *fiber.App) {
	app.Get(settingsPath, ui.page(ui.adminSettings))
	app.Post(settingsPath, ui.page(ui.saveSettings))
	app.Get(settingPath+":variable", ui.page(ui.showSetting))
	app.Post(settingPath+":variable", ui.page(ui.setSetting))
}

// settingRow is a setting in the form of its section.
type settingRow struct {
	site.Setting
	Field field
	// Was is the stored value when the form was first shown. Only fields that differ from it are saved, so that a form
	// does not undo another administrator's changes.
	Was     string
	Changed when
	// Locked is the reason why the setting cannot be changed here; empty if it can.
	Locked  msg.Text
	InForce msg.Text
}

// settingsSection is a group of settings that are saved together.
type settingsSection struct {
	ID    string
	Title msg.Text
	Rows  []settingRow
	// Editable means that at least one row is not locked.
	Editable bool
	// Startup are the settings that managers read only at startup.
	Startup []site.Setting
	Result  *flash
}

type settingsPage struct {
	adminFrame
	Sections []settingsSection
}

var settingsTemplate = parse("admin_settings.html", "admin.html")

// Render writes the page.
func (p settingsPage) Render(w io.Writer) error { return settingsTemplate.Execute(w, p) }

func (ui *UI) settingsSections(v *request) (sections []settingsSection, err error) {
	all, err := ui.svc.Site.Settings(v.Actor)
	for _, s := range all {
		if s.Form == "file" && s.Source == "" {
			continue // the secret that could be in it has a row of its own
		}
		if last := len(sections) - 1; last < 0 || sections[last].Title != s.Section {
			id := "section-" + strings.Join(strings.Fields(strings.ToLower(s.Section.String())), "-")
			sections = append(sections, settingsSection{ID: id, Title: s.Section})
		}
		section := &sections[len(sections)-1]
		if s.Title == "" {
			section.Startup = append(section.Startup, s)
			continue
		}
		row := settingRow{
			Setting: s,
			Field:   settingField(s, s.Variable),
			Was:     s.SetTo,
			Changed: ui.optionalDate(s.SetAt),
			Locked:  lockReason(s),
			InForce: settingText(s, s.Value),
		}
		section.Rows, section.Editable = append(section.Rows, row), section.Editable || row.Locked == ""
	}
	return sections, err
}

// lockReason names the managers whose own variable or flag overrides a setting.
func lockReason(s site.Setting) msg.Text {
	var managers []msg.Text
	for _, name := range slices.Sorted(maps.Keys(s.Fixed)) {
		managers = append(managers, msg.New("%s: %s", name, settingText(s, s.Fixed[name])))
	}
	if managers == nil {
		return ""
	}
	return msg.New("Locked by a variable or flag on a manager (%s). To edit it here, remove %s or its flag there and "+
		"restart the manager.", msg.Join(", ", managers...), s.Variable)
}

func (ui *UI) adminSettings(v *request) error {
	sections, err := ui.settingsSections(v)
	if err != nil {
		return err
	}
	p := settingsPage{ui.adminFrame(v, "settings"), sections}
	for i := range sections {
		if sections[i].ID == v.Query("saved") { // the browser scrolls there, past the top of the page
			sections[i].Result, p.Flash = p.Flash, nil
		}
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// saveSettings saves all changed fields of a section, or none.
func (ui *UI) saveSettings(v *request) error {
	sections, err := ui.settingsSections(v)
	if err != nil {
		return err
	}
	changed := make(map[string]string)
	var posted *settingsSection
	for i := range sections {
		if sections[i].read(v, changed) {
			posted = &sections[i]
		}
	}
	if posted == nil {
		return v.Redirect(settingsPath)
	}
	if _, err := ui.svc.Site.SetSettings(v.UserContext(), v.Actor, changed); err != nil {
		status, fields, message, show := formError(v.Ctx, err)
		if !show {
			return err
		}
		posted.Result = &flash{Bad: true, Text: msg.Join(" ", "No settings were changed.", message)}
		for i := range sections {
			for j := range sections[i].Rows {
				row := &sections[i].Rows[j]
				if row.Field.Errors = fields[row.Variable]; row.Field.Errors != nil && &sections[i] != posted {
					posted.Result.Text = msg.Join(" ", posted.Result.Text,
						msg.New("%s: %s", row.Title, msg.Join(" ", row.Field.Errors...)))
				}
			}
		}
		return render(v.Ctx, status, settingsPage{ui.adminFrame(v, "settings"), sections})
	}
	ui.setFlash(v.Ctx, flash{Text: "Saved. All managers apply the changes within a few seconds."})
	return v.Redirect(settingsPath + "?saved=" + posted.ID + "#" + posted.ID)
}

// read copies the posted values into the rows, and the changed ones into changed. It reports whether there were any.
func (s *settingsSection) read(v *request, changed map[string]string) (posted bool) {
	args := v.Request().PostArgs()
	text := func(name string) string { return strings.ReplaceAll(string(args.Peek(name)), "\r\n", "\n") }
	for i := range s.Rows {
		row := &s.Rows[i]
		if !args.Has(row.Variable) {
			continue
		}
		posted, row.Field.Value = true, text(row.Variable)
		if args.Has("was-" + row.Variable) {
			row.Was = text("was-" + row.Variable)
		}
		reset := text("reset") == row.Variable
		if reset {
			row.Field.Value = ""
		}
		if reset || row.Field.Value != row.Was {
			changed[row.Variable] = row.Field.Value
		}
	}
	return posted
}
