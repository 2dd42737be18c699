package api

import (
	"encoding/json"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/projects"
)

func (a *API) registerSettings(api fiber.Router) {
	a.route(api, "/settings/retrieve/:project<guid>", projectMedia, reading(a.showSetting)).
		get(about{summary: "Show a project setting", right: auth.UpdateProject, out: client.ProjectSetting{},
			query: []query{
				{"plugin_name", "string", client.ProjectSettingsPlugin},
				{"setting_name", "string", "Name of the setting: ip_restrict, ip_allow_list or " +
					"project_access_block."}}})
	a.route(api, "/settings/set/:project<guid>", projectMedia, methods{fiber.MethodPost: a.setSetting}).
		post(about{summary: "Update a project setting", right: auth.UpdateProject,
			in:    client.ProjectSettingInput{},
			needs: []string{"plugin_name", "setting_name", "value"}, out: client.Detail{}})
}

// setting reads a setting of a project, and another value into it.
type setting struct {
	kind string
	get  func(a *state.ProjectAccess) any
	set  func(in *input, a *state.ProjectAccess)
	// admin says that only superusers can change it.
	admin bool
}

func flag(of func(a *state.ProjectAccess) *bool) setting {
	return setting{
		kind: "BOOLEAN",
		get:  func(a *state.ProjectAccess) any { return *of(a) },
		set:  func(in *input, a *state.ProjectAccess) { in.value("value", of(a), "Must be a valid boolean.") },
	}
}

var settings = map[string]setting{
	"ip_restrict": flag(func(a *state.ProjectAccess) *bool { return &a.Restricted }),
	"ip_allow_list": {
		kind: "STRING",
		get:  func(a *state.ProjectAccess) any { return strings.Join(a.AllowList, ",") },
		set: func(in *input, a *state.ProjectAccess) {
			a.AllowList = notation.List(in.nullableText("value"))
		},
	},
	"project_access_block": func() setting {
		s := flag(func(a *state.ProjectAccess) *bool { return &a.Blocked })
		s.admin = true
		return s
	}(),
}

// settingOf looks a setting up, and the project's present values.
func (a *API) settingOf(c *fiber.Ctx, actor auth.Actor, plugin,
	name string) (s setting, access state.ProjectAccess, err error) {
	view, err := a.service.Projects.Get(actor, id(c, "project"))
	if err != nil {
		return s, access, err
	}
	if !view.Rights[auth.UpdateProject] {
		return s, access, errForbidden
	}
	s, known := settings[name]
	if !known || plugin != client.ProjectSettingsPlugin || view.Type != state.TypeProject {
		return s, access, fault.Field("setting_name", "There is no such setting.")
	}
	if view.Access != nil {
		access = *view.Access
	}
	return s, access, nil
}

func (a *API) showSetting(c *fiber.Ctx, actor auth.Actor) error {
	name := c.Query("setting_name")
	s, access, err := a.settingOf(c, actor, c.Query("plugin_name"), name)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, client.ProjectSetting{
		Plugin:         client.ProjectSettingsPlugin,
		Project:        id(c, "project"),
		Name:           name,
		Type:           s.kind,
		Value:          s.get(&access),
		UserModifiable: !s.admin,
	})
}

func (a *API) setSetting(c *fiber.Ctx, actor auth.Actor) error {
	in, err := decode(c)
	if err != nil {
		return err
	}
	in.require("plugin_name", "setting_name", "value")
	name := in.text("setting_name")
	s, access, err := a.settingOf(c, actor, in.text("plugin_name"), name)
	if err != nil {
		return err
	}
	if raw := in.raw["value"]; !in.form && len(raw) > 0 && raw[0] == '[' { // a list of addresses
		var list []string
		if json.Unmarshal(raw, &list) == nil {
			in.raw["value"], _ = json.Marshal(strings.Join(list, ",")) // a text never fails
		}
	}
	s.set(in, &access)
	if err := in.err(); err != nil {
		return err
	}
	if _, err := a.service.Projects.Update(c.UserContext(), actor, id(c, "project"),
		projects.Input{Access: &access}); err != nil {
		return err
	}
	return detail(c, fiber.StatusOK, "Set value for "+client.ProjectSettingsPlugin+"."+name)
}
