package client

import (
	"context"
	"time"
)

// Setting is a setting of the responding manager.
type Setting = SettingOf[string]

// SettingOf is Setting with messages of type T.
type SettingOf[T ~string] struct {
	Variable string `json:"variable"`
	Value    string `json:"value"`  // effective value; <masked> for a secret
	Source   string `json:"source"` // the flag or variable that sets it, if any
	Site     bool   `json:"site"`   // all managers must have the same value
	Section  T      `json:"section"`
	Help     T      `json:"help"`
	Form     string `json:"form"` // such as number, time, size or bool
	Default  string `json:"default"`
	Limits   T      `json:"limits"`

	// Only for settings that can be changed at runtime.
	Title   T                 `json:"title"`
	SetTo   string            `json:"set_to"` // site-wide value; empty for the default
	SetBy   string            `json:"set_by"`
	SetAt   *time.Time        `json:"set_at"`
	Problem T                 `json:"problem"` // why the manager cannot use SetTo
	Fixed   map[string]string `json:"fixed"`   // overrides, by manager name
}

// SettingsInput changes site settings.
type SettingsInput struct {
	Settings map[string]string `json:"settings"` // by variable; an empty value restores the default
}

// Settings lists the manager's settings.
func (c *Client) Settings(ctx context.Context) ([]Setting, error) {
	return call[[]Setting](ctx, c, get("/kioscadmin/api/settings/list"))
}

// UpdateSettings changes site settings atomically.
func (c *Client) UpdateSettings(ctx context.Context, in SettingsInput) ([]Setting, error) {
	return call[[]Setting](ctx, c, patch("/kioscadmin/api/settings/update").json(in))
}
