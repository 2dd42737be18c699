package deploy

import (
	"bytes"
	"encoding/json"
	"slices"

	"kiosc/cluster/spec"
)

// switches reports whether the container gets another runtime, or its first one.
func (p *plan) switches() bool {
	return p.runtime != nil && (p.former == nil || p.former.ID != p.runtime.ID)
}

// RuntimeFields only work together, so edits of them do not survive a change of the runtime.
var RuntimeFields = []string{"repository", "tag", "container_port", "container_path", "heartbeat_url", "command",
	"entrypoint", "init", "keep_prefix", "protocol", "bundle_path", fieldMainFile, "lock_file", "install_command"}

// adopt takes the settings of a runtime. Those that differ from the former runtime are the user's, and stay.
func adopt(s *spec.Spec, former, runtime *spec.Spec) {
	for _, f := range spec.Fields {
		switch f.Name {
		case fieldTitle, "description", "detect", fieldEnvironment, fieldSecretKeys, spec.FieldRegistryPassword:
			continue
		}
		if slices.Contains(RuntimeFields, f.Name) || f.Value.Text(s) == f.Value.Text(former) {
			raw, _ := json.Marshal(f.Value.JSON(runtime)) // the REST API does the same
			f.Value.SetJSON(s, func(v any) bool { return json.Unmarshal(raw, v) == nil })
		}
	}
	adoptVariables(s, former, runtime)
}

func adoptVariables(s *spec.Spec, former, runtime *spec.Spec) {
	own, changes := variablesOf(s), variablesOf(runtime)
	inherited, secret := variablesOf(former), s.SecretKeySet()
	for name, value := range own {
		if secret[name] || !bytes.Equal(value, inherited[name]) {
			delete(changes, name)
		} else if changes[name] == nil {
			changes[name] = json.RawMessage("null")
		}
	}
	setVariables(s, changes)
	s.SecretKeys = slices.Concat(s.SecretKeys, runtime.SecretKeys)
}

// formerSettings returns what the container has taken from its runtime, as far as that is still known.
func (p *plan) formerSettings(defaults spec.Spec) *spec.Spec {
	if v := variantsOf(p.before.Template); v != nil && isBuilt(&p.before.Spec) {
		return &v.built
	}
	if p.former == nil {
		return &defaults
	}
	for _, replaced := range p.former.Replaces {
		if replaced.ID == p.before.Template {
			return &replaced.Spec
		}
	}
	return &p.former.Spec
}
