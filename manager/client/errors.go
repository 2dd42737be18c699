package client

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Error is an error response.
type Error struct {
	StatusCode int
	// Message describes the error, including Fields.
	Message string
	// Fields holds the validation errors by JSON field name.
	Fields map[string][]string
	// Candidates are set if the user must choose among the apps in a deployed folder.
	Candidates []Candidate
	// Location is the target of a redirect.
	Location *url.URL
	// ManagerVersion is empty if the route does not exist or the caller is not authenticated.
	ManagerVersion string
}

func (e *Error) Error() string { return e.Message }

// ConnectionError means that the connection failed before a response arrived.
type ConnectionError struct {
	URL string
	Err error
}

func (e *ConnectionError) Error() string {
	return fmt.Sprintf("cannot connect to the manager at %s: %s", e.URL, e.Err)
}

func (e *ConnectionError) Unwrap() error { return e.Err }

// TimeoutError means that Config.Timeout or Config.IdleTimeout expired. A write may still take effect.
type TimeoutError struct{ message string }

func (e *TimeoutError) Error() string { return e.message }

func noResponse(limit time.Duration) error {
	return &TimeoutError{fmt.Sprintf("the manager did not respond within %s; the request may or may not have been "+
		"processed",
		limit)}
}

// HasStatus reports whether err is an error response with one of the HTTP status codes.
func HasStatus(err error, codes ...int) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(codes, e.StatusCode)
}

// IsNotFound reports whether the object does not exist, or the caller may not see it.
func IsNotFound(err error) bool { return HasStatus(err, http.StatusNotFound) }

// IsTemporary reports whether the same request may succeed later. A write may already have taken effect.
func IsTemporary(err error) bool {
	return errors.As(err, new(*ConnectionError)) || HasStatus(err, http.StatusTooManyRequests, http.StatusBadGateway,
		http.StatusServiceUnavailable, http.StatusGatewayTimeout)
}

const maxErrorBody = 64 << 10

// parseError reads a Detail, a Message or the errors of each field.
func parseError(response *http.Response) *Error {
	e := &Error{
		StatusCode:     response.StatusCode,
		Message:        "the manager responded with " + response.Status,
		ManagerVersion: response.Header.Get(VersionHeader),
	}
	e.Location, _ = response.Location()
	raw, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorBody))
	var body map[string]json.RawMessage
	if json.Unmarshal(raw, &body) != nil {
		if response.StatusCode == http.StatusServiceUnavailable { // the readiness check responds in plain text
			e.Message = cmp.Or(strings.TrimSpace(string(raw)), e.Message)
		}
		return e
	}
	e.Fields = make(map[string][]string)
	var lines []string
	for _, field := range slices.Sorted(maps.Keys(body)) {
		var message string
		var messages []string
		switch {
		case field == "candidates" && json.Unmarshal(body[field], &e.Candidates) == nil:
		case json.Unmarshal(body[field], &message) == nil:
			lines = append(lines, message)
		case json.Unmarshal(body[field], &messages) != nil:
		case field == "non_field_errors":
			lines = append(lines, messages...)
		default:
			e.Fields[field] = messages
			lines = append(lines, field+": "+strings.Join(messages, " "))
		}
	}
	e.Message = cmp.Or(strings.Join(lines, "\n  "), e.Message)
	return e
}
