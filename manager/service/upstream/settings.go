package upstream

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/google/uuid"

	"kiosc/cluster/state"
)

// settingJSON is a setting of a project, of those that are understood: which addresses its members may come from, and
// whether it is blocked. SODAR has others, which are passed over.
type settingJSON struct {
	Name      string          `json:"name"`
	Type      string          `json:"type"`
	Value     *string         `json:"value"`
	ValueJSON json.RawMessage `json:"value_json"`
	Plugin    *string         `json:"app_plugin"`
	Project   *string         `json:"project_uuid"`
	User      *string         `json:"user_uuid"`
	UserName  *string         `json:"user_name"`
	Global    bool            `json:"global"`
}

// The names of the settings; SODAR Core before 1.0 had the last one.
const (
	settingBlock     = "project_access_block"
	settingRestrict  = "ip_restrict"
	settingAllowList = "ip_allow_list"
	settingAllowOld  = "ip_allowlist"
)

// readSettings reads who is kept out of projects, by project id.
func readSettings(all map[string]json.RawMessage) map[string]*state.ProjectAccess {
	access := make(map[string]*state.ProjectAccess)
	for _, raw := range all {
		var s settingJSON
		if json.Unmarshal(raw, &s) != nil || s.Project == nil || s.User != nil {
			continue
		}
		project, ok := canonical(*s.Project)
		if !ok {
			continue
		}
		if access[project] == nil {
			access[project] = &state.ProjectAccess{}
		}
		switch s.Name {
		case settingBlock:
			access[project].Blocked = s.isSet()
		case settingRestrict:
			access[project].Restricted = s.isSet()
		case settingAllowList, settingAllowOld:
			access[project].AllowList = s.list()
		}
	}
	return access
}

// isSet tells whether a setting that is a boolean holds. A value that is neither does, as that keeps people out.
func (s *settingJSON) isSet() bool {
	return s.Value == nil || !slices.Contains([]string{"0", "false", "", "none"},
		strings.ToLower(strings.TrimSpace(*s.Value)))
}

// list is a list of texts, or one text with commas or blanks between them. What is no address lets nobody in.
func (s *settingJSON) list() (list []string) {
	if json.Unmarshal(s.ValueJSON, &list) == nil && len(list) > 0 {
		return list
	}
	if s.Value == nil {
		return nil
	}
	return strings.FieldsFunc(*s.Value, func(r rune) bool { return strings.ContainsRune(", ;\t\r\n", r) })
}

// settings gives a project's settings to a target site.
func (a *answerer) settings(p state.Project) {
	if p.Access == nil {
		return
	}
	flag := map[bool]string{true: "1", false: "0"}
	for name, value := range map[string]string{
		settingBlock:     flag[p.Access.Blocked],
		settingRestrict:  flag[p.Access.Restricted],
		settingAllowList: strings.Join(p.Access.AllowList, ","),
	} {
		s := settingJSON{
			Name:      name,
			Type:      "BOOLEAN",
			Value:     &value,
			ValueJSON: json.RawMessage("{}"),
			Project:   &p.ID,
			Global:    true,
		}
		if name == settingAllowList {
			s.Type = "STRING"
		}
		raw, _ := json.Marshal(s) // texts never fail
		a.out.AppSettings[uuid.NewSHA1(uuid.Nil, []byte(p.ID+name)).String()] = raw
	}
}
