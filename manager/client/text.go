package client

import (
	"cmp"
	"reflect"
	"strings"
	"unicode/utf8"
)

// InvalidTextError means that a request was not sent, because a field contains invalid UTF-8 or a NUL character.
type InvalidTextError struct{ Field string }

func (e *InvalidTextError) Error() string {
	return e.Field + " contains invalid text; use UTF-8 without NUL characters"
}

// checkText rejects invalid text in a request body, and names the top-level field that contains it. The manager cannot
// do that, because encoding/json would send U+FFFD instead.
func checkText(field string, v reflect.Value) (err error) {
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) || strings.ContainsRune(v.String(), 0) {
			return &InvalidTextError{field}
		}
	case reflect.Pointer, reflect.Interface:
		return checkText(field, v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			err = cmp.Or(err, checkText(field, v.Index(i)))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			err = cmp.Or(err, checkText(field, key), checkText(field, value))
		}
	case reflect.Struct:
		for member, value := range v.Fields() {
			name, _, _ := strings.Cut(member.Tag.Get("json"), ",")
			if member.IsExported() {
				err = cmp.Or(err, checkText(cmp.Or(field, name), value))
			}
		}
	}
	return err
}
