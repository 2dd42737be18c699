package cli

import (
	"cmp"
	"encoding/json"
	"reflect"
	"strings"

	"kiosc/cluster/human"
)

func invalidText(field string) error {
	return wrongUsage(field + " contains invalid text; use UTF-8 without NUL characters")
}

// checkText rejects invalid text in a request body, and names the top-level field that contains it. The manager cannot
// do that, because encoding/json would send U+FFFD instead. Checking the arguments would not do either: local paths may
// be in any encoding, and some text comes from files or standard input.
func checkText(field string, v reflect.Value) (err error) {
	switch v.Kind() {
	case reflect.String:
		if !human.ValidText(v.String()) {
			return invalidText(field)
		}
	case reflect.Pointer, reflect.Interface:
		return checkText(field, v.Elem())
	case reflect.Slice:
		if v.Type() == reflect.TypeFor[json.RawMessage]() && !human.ValidJSONText(v.Bytes()) {
			return invalidText(field)
		}
		for i := range v.Len() {
			err = cmp.Or(err, checkText(field, v.Index(i)))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			name := cmp.Or(field, key.String())
			err = cmp.Or(err, checkText(name, key), checkText(name, value))
		}
	case reflect.Struct:
		for member, value := range v.Fields() {
			name, _, _ := strings.Cut(member.Tag.Get("json"), ",")
			if member.IsExported() || member.Anonymous {
				err = cmp.Or(err, checkText(cmp.Or(field, name), value))
			}
		}
	}
	return err
}
