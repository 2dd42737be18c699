package api

import "encoding/json"

// english converts a service's result that holds translatable messages to its client type, which holds English strings.
// Both should instantiate the same generic type. Add any other pair to TestServiceViews_MatchClientTypes.
func english[T any](view any, err error) (out T, _ error) {
	if err != nil {
		return out, err
	}
	encoded, err := json.Marshal(view)
	if err == nil {
		err = json.Unmarshal(encoded, &out)
	}
	return out, err
}
