package webui

import (
	"errors"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service"
	"kiosc/manager/service/site"
)

// settingPath is the form of a single setting, without its variable. Other pages link to it.
const settingPath = "/kioscadmin/settings/"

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

// defaultText describes a setting that is not set.
func defaultText(s site.Setting) msg.Text {
	if s.Variable == service.LocalUsersSetting { // not the same as "no"
		return "only if an administrator invites, and not with LDAP or single sign-on"
	}
	return settingText(s, s.Default)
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
		return p, "", fault.New(fault.NotFound, "Setting not found.")
	}
	s := all[at]
	p = formPage{
		frame:  ui.frame(v, s.Title),
		Trail:  []crumb{{"Settings", settingsPath}},
		Fields: []field{settingField(s, "value")},
		Text:   s.Help,
		Action: settingPath + s.Variable,
		Submit: "Save",
		Cancel: settingsPath,
	}
	if p.Warning = lockReason(s); p.Warning != "" {
		p.Fields, p.NoSubmit = nil, true
	}
	return p, s.Variable, nil
}

// formatHints explain the notation of values, by their form.
var formatHints = map[string]msg.Text{
	"time":    "Units: s, m or h.",
	"seconds": "Enter seconds, or a duration such as 500ms.",
}

func settingField(s site.Setting, name string) field {
	f := field{Name: name, Label: "Value", Value: s.SetTo, Max: state.MaxSettingValue}
	if s.Form == "bool" {
		f.Kind = "select"
		f.Options = []option{{"", msg.New("Default (%s)", defaultText(s))}, {"true", "Yes"}, {"false", "No"}}
		if !slices.ContainsFunc(f.Options, func(o option) bool { return o.Value == s.SetTo }) {
			f.Options = append(f.Options, option{s.SetTo, msg.Verbatim(s.SetTo)}) // such as on, from a command
		}
		return f
	}
	if strings.Contains(s.SetTo, "\n") { // an input would drop the line breaks
		f.Kind, f.Rows = "area", 3
	}
	var help []msg.Text
	if s.Default != "" {
		help = append(help, msg.New("Default: %s.", s.Default))
	}
	if s.Limits != "" {
		help = append(help, msg.New("%s.", msg.Capitalize(s.Limits)))
	}
	if hint, ok := formatHints[s.Form]; ok {
		help = append(help, hint)
	}
	f.Help = msg.Join(" ", help...)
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
	ui.setFlash(v.Ctx, flash{Text: "Saved. All managers apply the changes within a few seconds."})
	return v.Redirect(settingsPath)
}
