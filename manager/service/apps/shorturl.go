package apps

import (
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

const (
	// ShortIDLength is the number of hex digits of an app's ID in its short URL.
	ShortIDLength = 8
	maxSlugLength = 40 // characters
)

// ShortPath is an app's short URL without the site, such as /apps/kidney-atlas-3f2a9c1e. Only the ID at its end
// identifies the app, so it still works after a rename or a move.
func ShortPath(container, title string) string {
	words := []rune(Slug(title))
	name := string(words[:min(len(words), maxSlugLength)])
	id := container[:min(len(container), ShortIDLength)]
	return "/apps/" + strings.TrimPrefix(strings.TrimSuffix(name, "-")+"-"+id, "-")
}

// spelledOut are the Latin letters whose ASCII form is not just the letter without its accent.
var spelledOut = strings.NewReplacer("ä", "ae", "ö", "oe", "ü", "ue", "ß", "ss", "æ", "ae", "œ", "oe", "ø", "o",
	"ł", "l", "đ", "d", "ð", "d", "þ", "th", "ı", "i")

// Slug reduces a title to words joined by dashes. Latin letters become ASCII, and other scripts are kept.
func Slug(title string) string {
	var kept []rune
	for _, r := range norm.NFD.String(spelledOut.Replace(strings.ToLower(norm.NFKC.String(title)))) {
		mark := unicode.IsMark(r)
		switch {
		case mark && (len(kept) == 0 || kept[len(kept)-1] <= unicode.MaxASCII):
		case mark, unicode.IsLetter(r), unicode.IsDigit(r):
			kept = append(kept, r)
		default:
			kept = append(kept, ' ')
		}
	}
	return norm.NFC.String(strings.Join(strings.Fields(string(kept)), "-"))
}
