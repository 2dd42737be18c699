package webui

import (
	"encoding/json"
	"slices"
	"strings"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/service/apps"
)

// deploySettings are the folded fields of the deployment form. Empty ones leave kiosc.yaml and the app's settings as
// they are.
var deploySettings = []field{
	{Name: "cpu_limit", Label: "CPU limit", Max: 32, Help: "Optional maximum number of CPUs, such as 2."},
	{Name: "memory_limit", Label: "Memory limit", Max: 32,
		Help: "Optional maximum, such as 2 GiB, above which Docker terminates the app."},
	{Name: "environment", Label: "Environment variables", Kind: "area", Rows: 3,
		Help: "Optional NAME=value lines, which are added to the app's variables."},
	{Name: "environment_secret_keys", Label: "Secret variables", Max: spec.MaxEnvironment,
		Help: "Optional comma-separated names of the variables to store encrypted."},
}

// Folded reports whether the deployment form shows a field under "Limits and variables".
func (deployPage) Folded(f field) bool {
	return slices.ContainsFunc(deploySettings, func(s field) bool { return s.Name == f.Name })
}

// Unfolded reports whether one of those fields has a value or an error, or may solve the form's error.
func (p deployPage) Unfolded() bool {
	return p.Error != "" || slices.ContainsFunc(p.Fields, func(f field) bool { return p.Folded(f) && f.Value != "" })
}

func deploySettingFields(value func(string) string) []field {
	fields := slices.Clone(deploySettings)
	for i := range fields {
		fields[i].Value = value(fields[i].Name)
	}
	return fields
}

// enteredSettings returns the settings of the deployment form that are not empty.
func enteredSettings(value func(string) string) map[string]json.RawMessage {
	settings := make(map[string]json.RawMessage)
	for _, f := range append(deploySettingFields(value), field{Name: "main_file", Value: value("main_file")}) {
		if text := strings.TrimSpace(strings.ReplaceAll(f.Value, "\r\n", "\n")); text != "" {
			settings[f.Name], _ = json.Marshal(text) // a string always encodes
		}
	}
	return settings
}

// defaultLimitRows show the limits that an app has because it sets none.
func (ui *UI) defaultLimitRows(view *apps.ContainerView) (rows []detailRow, err error) {
	limits, err := ui.svc.Apps.DefaultLimits(view)
	if limits.MilliCPUs > 0 {
		rows = append(rows, detailRow{Label: "Default CPU limit", Value: msg.Number(human.CPUs(limits.MilliCPUs))})
	}
	if limits.MemoryBytes > 0 {
		rows = append(rows, detailRow{Label: "Default memory limit", Value: msg.Bytes(limits.MemoryBytes)})
	}
	return rows, err
}
