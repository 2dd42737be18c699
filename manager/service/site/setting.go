package site

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// Setting is a setting of the responding manager.
type Setting = client.SettingOf[msg.Text]

// Settings lists the settings of this manager, for administrators.
func (s *Service) Settings(a auth.Actor) ([]Setting, error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	set, err := s.siteSettings()
	if err != nil {
		return nil, err
	}
	fixed, err := s.fixedSettings()
	if err != nil {
		return nil, err
	}
	problems := s.cfg.CheckSettings(valuesOf(set))
	list := slices.Clone(s.cfg.Settings)
	for i := range list {
		one := &list[i]
		if one.Title == "" {
			continue
		}
		one.Fixed = make(map[string]string)
		maps.Copy(one.Fixed, fixed[one.Variable])
		if by, ok := set[one.Variable]; ok {
			one.SetTo, one.SetBy, one.SetAt, one.Problem = by.Value, by.User, &by.At,
				problems[one.Variable]
			if one.Source == "" && one.Problem == "" {
				one.Value = by.Value
			}
		}
	}
	return list, nil
}

// siteSettings are what administrators have set, by its variables.
func (s *Service) siteSettings() (map[string]state.Setting, error) {
	set := make(map[string]state.Setting)
	err := s.store.View(func(tx *state.Tx) error {
		list, err := tx.Settings()
		for _, one := range list {
			set[one.Name] = one
		}
		return err
	})
	return set, err
}

func valuesOf(set map[string]state.Setting) map[string]string {
	values := make(map[string]string)
	for name, one := range set {
		values[name] = one.Value
	}
	return values
}

// fixedSettings are the values that managers have by themselves, by the variables and the managers' names.
func (s *Service) fixedSettings() (map[string]map[string]string, error) {
	if s.cfg.Cluster == nil {
		return nil, nil
	}
	cluster, err := s.cfg.Cluster.Cluster()
	fixed := make(map[string]map[string]string)
	for _, node := range cluster.Nodes {
		for variable, value := range node.Settings {
			if fixed[variable] == nil {
				fixed[variable] = make(map[string]string)
			}
			fixed[variable][node.Name] = value
		}
	}
	return fixed, err
}

// urlCredentials matches the user and password in a URL, which the timeline would keep forever.
var urlCredentials = regexp.MustCompile(`://[^/\s]*@`)

// SetSettings sets settings of the whole site by their variables, for administrators: all of them or, where one can't
// be set, none. An empty value stands for the default. It returns those that were given as they are then. Each manager
// uses them as soon as it has heard of them.
func (s *Service) SetSettings(ctx context.Context, a auth.Actor, values map[string]string) ([]Setting, error) {
	list, err := s.Settings(a)
	if err != nil {
		return nil, err
	}
	given := make(map[string]string)
	for name, value := range values {
		given[name] = strings.TrimSpace(value)
	}
	if err := s.checkSettings(list, given); err != nil {
		return nil, err
	}
	c, changes, by := &state.SettingsSet{}, []string(nil), cmp.Or(a.User.Name, a.Via())
	for _, one := range list {
		value, ok := given[one.Variable]
		if !ok || value == one.SetTo {
			continue
		}
		c.Settings = append(c.Settings, state.Setting{Name: one.Variable, Value: value, User: by, At: timeline.Now()})
		changes = append(changes, one.Variable+"="+urlCredentials.ReplaceAllString(value, "://"))
	}
	if len(c.Settings) > 0 {
		e := timeline.NewEvent(a, timeline.AppAdmin, "", "settings_set",
			msg.New("change the settings %s", timeline.ShortList(changes)))
		if _, err := timeline.Act[any](ctx, s.cfg.Timeline, c, e); err != nil {
			return nil, err
		}
	}
	if list, err = s.Settings(a); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list, func(one Setting) bool { _, ok := given[one.Variable]; return !ok }), nil
}

// checkSettings refuses values that can't be set, or that would make others useless.
func (s *Service) checkSettings(list []Setting, given map[string]string) error {
	wrong, before, after := make(fault.Fields), make(map[string]string), make(map[string]string)
	known := make(map[string]bool)
	for _, one := range list {
		if one.Title == "" {
			continue
		}
		known[one.Variable], before[one.Variable], after[one.Variable] = true, one.Problem.String(), one.SetTo
		if value, ok := given[one.Variable]; ok {
			after[one.Variable] = value
			if text := overruled(&one, value); text != "" {
				wrong.Add(one.Variable, text)
			}
		}
	}
	for name := range given {
		if !known[name] {
			wrong.Add(name, "This setting does not exist or cannot be changed at run time. Run \"kiosc settings ls\" "+
				"to list the editable settings.")
		}
	}
	for name, text := range s.cfg.CheckSettings(after) {
		if _, ok := given[name]; ok || before[name] == "" {
			wrong.Add(name, text)
		}
	}
	return wrong.Err()
}

// overruled says which managers have another value than this by themselves; empty where none has. The same value can be
// set, so that it stays when it is taken from them.
func overruled(s *Setting, value string) msg.Text {
	var managers []string
	for _, name := range slices.Sorted(maps.Keys(s.Fixed)) {
		if value != "" && s.Fixed[name] != value {
			managers = append(managers, name+" ("+s.Fixed[name]+")")
		}
	}
	if len(managers) == 0 {
		return ""
	}
	return msg.New("A variable or flag on %s overrides this setting. Remove %s there and restart the manager.",
		strings.Join(managers, " and "), s.Variable)
}
