package api

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/human"
	"kiosc/manager/client"
)

const (
	// maxIgnoredText bounds the names in a warning, in bytes. Reverse proxies often limit all headers to 4 KiB.
	maxIgnoredText = 1024
	maxIgnoredName = 64
	// maxUnusedBody bounds a body that is decoded only to name its fields.
	maxUnusedBody = 64 << 10
)

type inputKey struct{}

// track makes in the input that warnOfIgnored examines.
func (in *input) track(c *fiber.Ctx) *input {
	in.used = make(map[string]bool)
	c.Locals(inputKey{}, in)
	return in
}

// field returns a field's value and marks the field as used.
func (in *input) field(name string) (raw json.RawMessage, given bool) {
	in.used[name] = true
	raw, given = in.raw[name]
	return raw, given
}

// warnOfIgnored names the fields that a successful handler has not used. They are not errors, because clients of the
// original Kiosc send back whole objects.
func warnOfIgnored(c *fiber.Ctx) {
	in, decoded := c.Locals(inputKey{}).(*input)
	if !decoded {
		if n := c.Request().Header.ContentLength(); n <= 0 || n > maxUnusedBody {
			return
		}
		var err error
		if in, err = decode(c); err != nil {
			return // a body without fields, such as a thumbnail
		}
	}
	var names []string
	for name := range in.raw {
		if !in.used[name] {
			names = append(names, url.PathEscape(human.Truncate(name, maxIgnoredName)))
		}
	}
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	text := strings.Join(names, ", ")
	if len(text) > maxIgnoredText {
		text = text[:strings.LastIndex(text[:maxIgnoredText], ",")] + fmt.Sprintf(", ... (%d in total)", len(names))
	}
	c.Append(fiber.HeaderWarning, client.WarningPrefix+`"Ignored unknown or read-only fields: `+text+`"`)
}
