package apps

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Kiosc's defaults for what people leave out.
const (
	DefaultPort       = 80
	DefaultTimeout    = 60 // seconds
	DefaultMaxRetries = 5
	// DefaultMaxInactivity is how many days an app may be unused at most where the site's settings say nothing else.
	DefaultMaxInactivity = 7
	// DefaultMaxOwn is how many apps a user can have an own instance of where the site's settings say nothing else.
	DefaultMaxOwn = 10
)

// NewSpec is what a form or a request for a new container or template begins with.
func (s *Service) NewSpec() spec.Spec {
	return spec.Spec{Port: DefaultPort, Timeout: DefaultTimeout, MaxRetries: DefaultMaxRetries,
		InactivityDays: s.MaxInactivity(), PullPolicy: spec.PullMissing}
}

// MaxInactivity is the most days that the site allows an app to be unused.
func (s *Service) MaxInactivity() int {
	return cmp.Or(s.cfg.MaxInactivityDays(), DefaultMaxInactivity)
}

// checkInput refuses what the state lets through for compatibility: secret keys without any variable, and patterns
// that exceed the limits.
func checkInput(def *spec.Spec, before ...spec.Spec) error {
	if def.Environment == nil && len(def.SecretKeys) > 0 {
		return fault.Field("environment_secret_keys",
			msg.New("Secret key %s is not in environment!", strconv.Quote(def.SecretKeys[0])))
	}
	// Stored patterns that exceed the limits do not block changes to other fields.
	if len(before) > 0 && maps.Equal(before[0].Parameters, def.Parameters) {
		return nil
	}
	return def.CheckPatterns()
}

// isMasked tells whether a JSON value is the text that stands for a secret one.
func isMasked(value json.RawMessage) bool {
	var text string
	return json.Unmarshal(value, &text) == nil && text == spec.Masked
}

var maskedJSON, _ = json.Marshal(spec.Masked)

// seal moves the values of the secret keys out of the environment, which afterwards says Masked for them, and returns
// them sealed for the container. A value that was left as Masked is the old one.
func (s *Service) seal(container string, def *spec.Spec, old map[string][]byte) (map[string][]byte, error) {
	if def.Environment == nil {
		return nil, nil
	}
	env, err := spec.ParseEnvironment(def.Environment)
	if err != nil {
		return nil, err
	}
	secrets := make(map[string][]byte)
	for _, k := range def.SecretKeys {
		value := env[k]
		env[k] = maskedJSON
		switch {
		case !isMasked(value):
			if secrets[k], err = s.cfg.Sealer.Seal(value, state.SecretContext(container, k)); err != nil {
				return nil, fmt.Errorf("encrypting a secret value: %w", err)
			}
		case old[k] != nil:
			secrets[k] = old[k]
		default:
			return nil, fault.Field("environment", msg.New("Enter a value for the secret key %s.", strconv.Quote(k)))
		}
	}
	if err := noneMasked(def, env); err != nil {
		return nil, err
	}
	if def.Environment, err = json.Marshal(env); err != nil {
		return nil, fmt.Errorf("encoding the environment: %w", err)
	}
	return secrets, nil
}

// noneMasked refuses a hidden value of a key that isn't, or is no longer, secret: only its text would be kept.
func noneMasked(spec *spec.Spec, env map[string]json.RawMessage) error {
	secret := spec.SecretKeySet()
	for k, value := range env {
		if isMasked(value) && !secret[k] {
			return fault.Field("environment", msg.New("The value of %s is masked. Enter the value, or keep %s in the "+
				"secret keys.", strconv.Quote(k), strconv.Quote(k)))
		}
	}
	return nil
}

// CheckAllowed refuses a definition whose image the site doesn't allow, or whose data its project doesn't have, as
// creating a container of it would. One without an image is yet to get it.
func (s *Service) CheckAllowed(project string, spec *spec.Spec) error {
	return s.store.View(func(tx *state.Tx) error {
		if spec.Repository != "" {
			if err := tx.CheckImage(spec); err != nil {
				return err
			}
		}
		if err := tx.Volumes().CheckMounts(project, spec.Volumes, ""); err != nil {
			return err
		}
		return tx.CheckData(project, spec)
	})
}

// TemplateSpec checks what was entered for a template. Values of secret keys and the registry password are dropped:
// whoever may use the template would get them. before is the definition that it replaces, if any.
func (s *Service) TemplateSpec(def spec.Spec, before ...spec.Spec) (spec.Spec, error) {
	ownHeartbeat(&def, "")
	def.RegistryPassword = ""
	if err := def.Accept((*spec.Spec).ValidateTemplate, state.KnownLevel, before...); err != nil {
		return def, err
	}
	if err := checkInput(&def, before...); err != nil || def.Environment == nil {
		return def, err
	}
	env, err := spec.ParseEnvironment(def.Environment)
	if err != nil {
		return def, err
	}
	for _, k := range def.SecretKeys {
		env[k] = maskedJSON
	}
	if err := noneMasked(&def, env); err != nil {
		return def, err
	}
	if def.Environment, err = json.Marshal(env); err != nil {
		return def, fmt.Errorf("encoding the environment: %w", err)
	}
	return def, nil
}

// ErrNoTemplate is returned for a template that does not exist or that the actor may not view.
var ErrNoTemplate = fault.New(fault.NotFound, "The template does not exist, or you do not have access to it.")

// TemplateFor looks up a template that the actor may view.
func TemplateFor(tx *state.Tx, a auth.Actor, id string) (state.Template, error) {
	if b, ok := FindBuiltIn(id); ok {
		return b.Template, nil
	}
	t, ok, err := tx.Template(id)
	if err == nil && (!ok || !a.CanViewTemplates(tx, t.Project)) {
		return state.Template{}, ErrNoTemplate
	}
	return t, err
}
