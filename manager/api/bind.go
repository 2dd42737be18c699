package api

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/client"
)

// strictBody decodes a request with bind. Unlike body, it distinguishes null from a missing field.
func strictBody[T any](c *fiber.Ctx, required ...string) (T, error) {
	return read(c, func(in *input) T { return bind[T](in) }, required...)
}

// wrongType holds the messages of Django REST framework.
var wrongType = map[reflect.Kind]string{
	reflect.String: "Not a valid string.",
	reflect.Bool:   "Must be a valid boolean.",
	reflect.Int:    "A valid integer is required.",
	reflect.Int64:  "A valid integer is required.",
	reflect.Slice:  "Expected a list of strings.",
}

// bind decodes a request type of package client, and records errors in the input. Null sets a pointer field, or one
// named in nullable, to an empty value. It is an error for other fields.
func bind[T any](in *input, nullable ...string) (out T) {
	for field, value := range reflect.ValueOf(&out).Elem().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		raw, given := in.field(name)
		if !given {
			continue
		}
		pointer := value.Kind() == reflect.Pointer
		if pointer {
			value.Set(reflect.New(field.Type.Elem()))
			value = value.Elem()
		} else if isOptional(field.Type) {
			value.FieldByName("IsSet").SetBool(true)
			value = value.FieldByName("Value")
		}
		if isNull(raw) && (pointer || slices.Contains(nullable, name)) {
			continue
		}
		in.value(name, value.Addr().Interface(), wrongType[value.Kind()])
	}
	return out
}

// isOptional reports whether t is a client.Optional.
func isOptional(t reflect.Type) bool { return strings.HasPrefix(t.Name(), "Optional[") }

// ifSet returns nil for an omitted field.
func ifSet[T any](o client.Optional[T]) *T {
	if !o.IsSet {
		return nil
	}
	return &o.Value
}

// valueOr returns fallback for an omitted field.
func valueOr[T any](field *T, fallback T) T {
	if field == nil {
		return fallback
	}
	return *field
}

// without returns a view of the input that lacks some fields and shares its errors.
func (in *input) without(fields ...string) *input {
	view := *in
	view.raw = maps.Clone(in.raw)
	for _, field := range fields {
		delete(view.raw, field)
	}
	return &view
}
