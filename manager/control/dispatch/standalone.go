package dispatch

import (
	"encoding/json"
	"slices"
	"strconv"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// Standalone resolves settings for a Docker container outside Kiosc, which serves at the root of its own URL and has no
// secret variables. Each parameter gets its first choice, its minimum or an empty value.
func Standalone(s spec.Spec) (wire.Spec, error) {
	env, err := spec.ParseEnvironment(s.Environment)
	if err == nil { // otherwise there is none
		for _, name := range s.SecretKeys {
			delete(env, name)
		}
		if s.Environment, err = json.Marshal(env); err != nil {
			return wire.Spec{}, err
		}
	}
	v := &visitor{values: make(map[string]string)}
	if s.Instances == spec.PerUser {
		v.name, v.role = "user", string(state.Guest)
	}
	for _, p := range s.ParametersOf() {
		switch v.values[p.Name] = ""; p.Kind {
		case spec.ChoiceParameter:
			v.values[p.Name] = p.Choices[0]
		case spec.NumberParameter:
			v.values[p.Name] = strconv.FormatFloat(p.Min, 'f', -1, 64)
		}
	}
	resolved, err := specOf(&state.Instance{Spec: s}, v, nil, true, "")
	resolved.Env = slices.DeleteFunc(resolved.Env, func(variable string) bool { return variable == "KIOSC_INSTANCE=" })
	return resolved, err
}
