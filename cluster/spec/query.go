package spec

import (
	"net/url"
	"strings"
)

// ValuePrefix begins the query key of a parameter, as in p.dataset=GSE123.
const ValuePrefix = "p."

// ValuesInQuery returns the first value of each key with ValuePrefix, by parameter name. Unlike url.ParseQuery, it
// never drops a malformed pair: the user would silently continue with an earlier value.
func ValuesInQuery(query string) (values map[string]string) {
	for pair := range strings.SplitSeq(query, "&") {
		key, value, _ := strings.Cut(pair, "=")
		name, prefixed := strings.CutPrefix(unescape(key), ValuePrefix)
		if _, seen := values[name]; !prefixed || seen {
			continue
		}
		if values == nil {
			values = make(map[string]string)
		}
		values[strings.Clone(name)] = strings.Clone(unescape(value)) // the query may be in a reused buffer
	}
	return values
}

func unescape(text string) string {
	if plain, err := url.QueryUnescape(text); err == nil {
		return plain
	}
	return text
}

// QueryOfValues is the inverse of ValuesInQuery.
func QueryOfValues(values map[string]string) string {
	if len(values) == 0 {
		return ""
	}
	query := make(url.Values)
	for name, value := range values {
		query.Set(ValuePrefix+name, value)
	}
	return query.Encode()
}
