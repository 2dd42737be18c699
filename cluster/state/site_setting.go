package state

import (
	"cmp"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/store"
)

var metaSettings = []byte("settings") // []Setting, by their names

// Setting is a setting of the whole site that an administrator has set.
type Setting struct {
	Name  string // of its variable, such as KIOSC_SESSION_IDLE
	Value string // as people write it
	User  string // name of who has set it
	At    time.Time
}

// The bounds of the site's settings. Which there are, and what each may be, is for managers to know: a value counts
// only if their version can use it.
const (
	MaxSettings     = 100
	MaxSettingName  = 64   // bytes
	MaxSettingValue = 4096 // bytes
)

// TopicSettings wakes those who use the site's settings.
const TopicSettings = "settings"

// SettingsSet sets some of the site's settings, all or none of them. One without a value is as by default again.
type SettingsSet struct {
	Settings []Setting
}

func (c *SettingsSet) apply(tx *Tx) (any, error) {
	list, err := tx.Settings()
	if err != nil {
		return nil, err
	}
	f := fault.Fields{}
	for _, s := range c.Settings {
		if s.Name == "" || len(s.Name) > MaxSettingName || len(s.Value) > MaxSettingValue {
			f.Add(s.Name, "The setting's name or value is too long.")
		}
		at, found := slices.BinarySearchFunc(list, s, func(a, b Setting) int { return cmp.Compare(a.Name, b.Name) })
		if found {
			list = slices.Delete(list, at, at+1)
		}
		if s.Value != "" {
			list = slices.Insert(list, at, s)
		}
	}
	if len(list) > MaxSettings {
		return nil, fault.New(fault.Invalid, msg.New("The site can override at most %d settings.", MaxSettings))
	}
	if err := f.Err(); err != nil {
		return nil, err
	}
	tx.touch(TopicSettings)
	return nil, tx.put(store.Meta, metaSettings, list)
}

// Settings lists what administrators have set, by name.
func (tx *Tx) Settings() (list []Setting, err error) {
	list, _, err = get[[]Setting](tx, store.Meta, metaSettings)
	return list, err
}
