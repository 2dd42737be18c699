package transfer

import (
	"path"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"kiosc/cluster/human"
)

// MaxOddName limits a path in OddNames, in bytes.
const MaxOddName = 80

// OddNames has the first path of each kind that an app may not find or expect, as human.EscapePath writes it. Such
// names are reported and not changed, because an archive from macOS or Windows looks like one from Linux whose files
// refer to each other by them.
type OddNames struct {
	Decomposed, NotUTF8, Backslash, AppleDouble string
}

// Note records a path if it is the first of its kind.
func (odd *OddNames) Note(name string) {
	note := func(first *string) {
		if *first == "" {
			*first = human.Truncate(human.EscapePath(name), MaxOddName)
		}
	}
	switch {
	case strings.HasPrefix(path.Base(name), "._"):
		note(&odd.AppleDouble)
	case !utf8.ValidString(name):
		note(&odd.NotUTF8)
	case strings.Contains(name, `\`):
		note(&odd.Backslash)
	case !norm.NFC.IsNormalString(name):
		note(&odd.Decomposed)
	}
}
