package api

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"

	"kiosc/manager/client"
)

// schemas makes JSON schemas of Go types, as encoding/json writes them. Structs with a name are made once.
type schemas struct {
	named object
	types map[string]string // Go type → name
}

// of is the schema of an answer.
func (s *schemas) of(v any) object {
	if e, ok := v.(either); ok {
		return object{"oneOf": []object{s.of(e.one), s.of(e.other)}}
	}
	return s.typed(reflect.TypeOf(v))
}

// fields is the schema of a body, which has only the fields in needs for sure.
func (s *schemas) fields(v any, needs []string) object {
	properties, _ := s.properties(reflect.TypeOf(v))
	out := object{"type": "object", "properties": properties}
	if len(needs) > 0 {
		out["required"] = needs
	}
	return out
}

var moment = reflect.TypeFor[time.Time]()

func (s *schemas) typed(t reflect.Type) object {
	switch t.Kind() {
	case reflect.Pointer:
		return orNothing(s.typed(t.Elem()))
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.String:
		return object{"type": "string"}
	case reflect.Float32, reflect.Float64:
		return object{"type": "number"}
	case reflect.Slice, reflect.Array:
		return object{"type": "array", "items": s.typed(t.Elem())}
	case reflect.Map:
		return object{"type": []string{"object", "null"}, "additionalProperties": s.typed(t.Elem())}
	case reflect.Struct:
		if t == moment {
			return object{"type": "string", "format": "date-time"}
		}
		if t == reflect.TypeFor[client.Time]() {
			return object{"type": "string"}
		}
		if isOptional(t) {
			return s.typed(t.Field(0).Type)
		}
		return s.structure(t)
	case reflect.Interface:
		return object{}
	}
	return object{"type": "integer"}
}

// orNothing also allows null.
func orNothing(schema object) object {
	if kind, ok := schema["type"].(string); ok {
		schema["type"] = []string{kind, "null"}
		return schema
	}
	return object{"anyOf": []object{schema, {"type": "null"}}}
}

// structure refers to the schema of a struct.
func (s *schemas) structure(t reflect.Type) object {
	name, known := s.types[t.String()]
	if !known {
		name = nameOf(t)
		s.types[t.String()] = name
		properties, required := s.properties(t)
		schema := object{"type": "object", "properties": properties}
		if len(required) > 0 {
			schema["required"] = required
		}
		s.named[name] = schema
	}
	return object{"$ref": "#/components/schemas/" + name}
}

// releasedNames maps Go types to their released schema names, on which generated clients depend.
var releasedNames = map[string]string{
	"Account":             "UserView",
	"BulkOutcome":         "Outcome",
	"BulkResult":          "Bulk",
	"Check":               "SiteCheck", // its own name is taken
	"CleanupResult":       "Swept",
	"ContainerVersion":    "Version",
	"DataMount":           "DataMountView",
	"DataMountContainer":  "DataUser",
	"DataMountProject":    "DataProject",
	"DirectoryEntry":      "EntryView",
	"DisallowedContainer": "NotAllowed",
	"EmailPreference":     "Mails",
	"ImportCheck":         "Checked",
	"ImportCount":         "Count",
	"ImportNote":          "Note",
	"ImportReport":        "Report",
	"ImportStart":         "Started",
	"ImportedContainer":   "ContainerReport",
	"LoginToken":          "Key",
	"Notification":        "Received",
	"ProjectDataMount":    "OfferedData",
	"ProjectSetting":      "Setting",
	"PruneOutcome":        "DockerRemoved",
	"PruneResult":         "DockerRemoval",
	"QuotaUsage":          "Share",
	"ReconnectResult":     "Reconnected",
	"RelinkResult":        "RelinkView",
	"RemoteProject":       "GivenProject",
	"RemoteSite":          "TargetView",
	"RemoteSiteDetail":    "RemoteSite",
	"RenewedToken":        "Login",
	"RoleAssignment":      "Role",
	"SearchHit":           "Hit",
	"SearchResult":        "Search",
	"Secret":              "Token",
	"ShareLink":           "Link",
	"TimelineCheck":       "Check",
	"Token":               "TokenView",
	"Upstream":            "View",
	"UsagePoint":          "Point",
	"UsageReport":         "Report",
}

// nameOf returns a type's schema name, such as PageOfContainer for Page[Container], and Setting for
// SettingOf[string].
func nameOf(t reflect.Type) string {
	name, of, generic := strings.Cut(strings.TrimSuffix(t.Name(), "Of[string]"), "[")
	if generic {
		of = strings.TrimSuffix(of[strings.LastIndex(of, ".")+1:], "]")
		return name + "Of" + cmp.Or(releasedNames[of], of)
	}
	return cmp.Or(releasedNames[name], name)
}

func capital(name string) string {
	if name == "" {
		return name
	}
	return string(unicode.ToUpper(rune(name[0]))) + name[1:]
}

// properties are the fields of a struct, with those of the structs in it that have no name of their own there.
func (s *schemas) properties(t reflect.Type) (properties object, required []string) {
	if isSpec(t) {
		if properties, required = s.specProperties(); t == reflect.TypeFor[client.SpecInput]() {
			required = nil // a request names only the settings that it changes
		}
		return properties, required
	}
	properties = make(object)
	for f := range t.Fields() {
		if f.Anonymous {
			common, names := s.properties(f.Type)
			maps.Copy(properties, common)
			required = append(required, names...)
		}
		tag, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous || tag == "" || tag == "-" {
			continue
		}
		properties[tag] = s.typed(f.Type)
		if !slices.ContainsFunc(strings.Split(options, ","), omits) {
			required = append(required, tag)
		}
	}
	return properties, required
}

// omits reports whether an option of a JSON tag makes the field optional.
func omits(option string) bool { return option == "omitempty" || option == "omitzero" }
