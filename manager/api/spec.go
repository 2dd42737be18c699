package api

import (
	"encoding/json"
	"reflect"
	"time"

	"kiosc/cluster/spec"
	"kiosc/manager/client"

	"github.com/gofiber/fiber/v2"
)

// isSpec reports whether a type's schema comes from the field table.
func isSpec(t reflect.Type) bool {
	return t == reflect.TypeFor[client.Spec]() || t == reflect.TypeFor[client.SpecInput]()
}

// specOf converts settings for a response, with secrets masked. It relies on client.Spec having the order and types of
// the field table, which TestSpec_MatchesFieldTable checks.
func specOf(s *spec.Spec) (out client.Spec) {
	fields := reflect.ValueOf(&out).Elem()
	for i, f := range spec.Fields {
		if to := fields.Field(i); to.Type() != reflect.TypeFor[client.GPUs]() {
			to.Set(reflect.ValueOf(f.Value.JSON(s)).Convert(to.Type()))
		}
	}
	out.GPUs = client.GPUs(s.GPUs) // the table yields a number or "all"
	return out
}

// specProperties are the schemas of the fields.
func (s *schemas) specProperties() (properties object, names []string) {
	properties = make(object)
	for _, f := range spec.Fields {
		properties[f.Name] = s.typed(f.Value.Type)
		names = append(names, f.Name)
	}
	return properties, names
}

// changed reads what a request makes of the definition of a container or template. A PATCH changes what it names; a PUT
// may not leave out what is required, and gives the rest its defaults. seen is the version that the change is based on:
// that of modified, which is the present one, unless the request names another in date_modified.
func (a *API) changed(c *fiber.Ctx, in *input, now spec.Spec, modified time.Time,
	required ...string) (spec spec.Spec, seen time.Time, err error) {
	if c.Method() == fiber.MethodPut {
		defaults := a.service.Apps.NewSpec()
		defaults.KeepCode(&now) // a client that predates deployments must not remove the code
		now = defaults
		in.require(required...)
	}
	spec, seen = in.spec(now), modified
	if based := in.text("date_modified"); based != "" && based != timestamp(modified).String() {
		seen = time.Time{} // which nothing has, so that the service says what is wrong
	}
	return spec, seen, in.err()
}

// withoutRule reports a detection rule as ignored, because containers do not store it.
func (in *input) withoutRule(s spec.Spec) spec.Spec {
	if s.Detect != "" {
		in.used[spec.FieldDetect] = false
	}
	return s
}

// spec reads what a client may say of a container or template. What it leaves out stays as it is in s, and what is
// Kiosc's to say, such as state or container_id, is ignored.
func (in *input) spec(s spec.Spec) spec.Spec {
	for _, f := range spec.Fields {
		raw, given := in.field(f.Name)
		if !given {
			continue
		}
		if text, ok := in.notation(f, raw); ok {
			if wrong := f.Value.SetText(&s, text); wrong != "" {
				in.faults.Add(f.Name, wrong)
			}
			continue
		}
		f.Value.SetJSON(&s, func(v any) bool {
			return f.Value.Nullable && isNull(raw) || in.value(f.Name, v, f.Value.WrongType)
		})
	}
	return s
}

// notation returns a value that is written as in a form, such as "2 GiB". A string with only a number keeps the unit of
// the JSON field.
func (in *input) notation(f spec.Field, raw json.RawMessage) (text string, ok bool) {
	switch {
	case in.form && f.Name == "environment":
		return in.nullableText(f.Name), true
	case f.Value.AsText == nil || in.fromText(raw, new(int64)):
		return "", false
	}
	return f.Value.AsText(raw)
}
