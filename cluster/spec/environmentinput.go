package spec

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/validate"
)

// EnvironmentJSON converts entered variables, either JSON or NAME=value lines, to JSON in the same order. Text that is
// neither is returned unchanged, for ParseEnvironment to reject.
func EnvironmentJSON(text string) (object []byte, wrong msg.Text) {
	if len(text) > maxEntered {
		return nil, validate.TooManyBytes(MaxEnvironment)
	}
	text = notation.Unfence(text)
	if start := notation.Trim(text); !strings.ContainsAny(text, "=:#") || start[0] == '{' || start[0] == '[' {
		return []byte(notation.JSON(start)), ""
	}
	var members []string
	values := make(map[string]string)
	for _, v := range notation.Variables(text, notation.Dotenv) {
		earlier, repeated := values[v.Name]
		switch {
		case v.Problem != "":
			return nil, msg.New("Line %d: %s", v.Line, v.Problem)
		case repeated && earlier != v.Value:
			return nil, msg.New("Line %d: %s already has another value. Remove one of them.", v.Line, v.Name)
		case !repeated:
			member, _ := json.Marshal(map[string]string{v.Name: v.Value}) // strings always encode
			members, values[v.Name] = append(members, string(member[1:len(member)-1])), v.Value
		}
	}
	return []byte("{" + strings.Join(members, ",") + "}"), ""
}

// checkVariableNames rejects new names that only look like the ones that the app reads.
func checkVariableNames(s *Spec, stored []Spec) msg.Text {
	added := shownEnvironment(s)
	for _, old := range stored {
		for name := range shownEnvironment(&old) {
			delete(added, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(added)) {
		switch {
		case strings.ContainsFunc(name, notation.Invisible) || strings.ContainsFunc(name, unicode.IsControl) ||
			name != strings.TrimSpace(name):
			return msg.New("The name %s contains an invisible character. Retype it.", strconv.Quote(name))
		case strings.ContainsAny(notation.Appearance(name), `"'`): // which the user's shell has not removed
			return msg.New("The name %s contains a quote. Remove it, or use straight double quotes in the shell.", name)
		}
	}
	return ""
}

// expandedVariables are the values in which parameters are replaced, except for secrets.
func expandedVariables(s *Spec) (texts []string) {
	if !s.OnDemand() || len(s.Environment) > MaxEnvironment {
		return nil
	}
	for _, value := range shownEnvironment(s) {
		if text, ok := value.(string); ok {
			texts = append(texts, text)
		}
	}
	return texts
}

// splitSecretKeys accepts separators other than commas, unless they are part of a variable's name.
func splitSecretKeys(s *Spec, _ []Spec) msg.Text {
	var keys []string
	env := shownEnvironment(s)
	for _, key := range s.SecretKeys {
		if _, exists := env[key]; exists {
			keys = append(keys, key)
		} else {
			keys = append(keys, notation.List(key)...)
		}
	}
	s.SecretKeys = keys
	return ""
}
