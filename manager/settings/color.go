package settings

import (
	"regexp"
	"strings"

	"kiosc/cluster/msg"
)

var hexColor = regexp.MustCompile(`^(?:[0-9a-f]{3}){0,2}$`)

// color reads #rgb or #rrggbb as six digits. The # is optional, because environment files treat it as a comment.
func color(to *string) *Value {
	return parsed(to, "text", "", func(text string) (string, error) {
		digits := strings.ToLower(strings.TrimPrefix(text, "#"))
		if !hexColor.MatchString(digits) {
			return "", msg.Error("enter a hexadecimal color such as #003a70")
		}
		if len(digits) == 3 {
			return string([]byte{digits[0], digits[0], digits[1], digits[1], digits[2], digits[2]}), nil
		}
		return digits, nil
	})
}
