package human

import (
	"reflect"
	"strings"
)

// Sanitize replaces invalid UTF-8 and NUL with U+FFFD, for text from another system that nobody can be asked to
// correct. Different inputs can have the same result, so identifiers must be validated as well.
func Sanitize(text string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(text, "\uFFFD"), "\x00", "\uFFFD")
}

// Truncate sanitizes text and shortens it to at most limit bytes without splitting a character.
func Truncate(text string, limit int) string {
	text = Sanitize(text)
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}

// SanitizeAll sanitizes every string in the decoded message that ptr points to, through exported fields, pointers,
// slices and maps. The message must have no cycles.
func SanitizeAll(ptr any) { sanitize(reflect.ValueOf(ptr).Elem()) }

func sanitize(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(Sanitize(v.String()))
	case reflect.Pointer:
		sanitize(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.IsExported() || field.Anonymous && field.Type.Kind() == reflect.Struct {
				sanitize(v.Field(i))
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return
		}
		for i := range v.Len() {
			sanitize(v.Index(i))
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			value := sanitized(v.MapIndex(key))
			v.SetMapIndex(key, reflect.Value{})
			v.SetMapIndex(sanitized(key), value)
		}
	}
}

// sanitized returns a copy, because a map's keys and values are not addressable.
func sanitized(v reflect.Value) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	sanitize(copied)
	return copied
}
