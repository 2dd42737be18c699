package bundle

import (
	"path"
	"strings"

	"kiosc/cluster/msg"
)

// maxNamed is how many files a warning names.
const maxNamed = 5

// nameWarning reports the entries that an app may not find under the name that its author sees.
func nameWarning(entries []Entry) msg.Text {
	var guessed, placeholders []string
	for _, e := range entries {
		if e.guessed && !isASCII(e.Name) {
			guessed = append(guessed, e.Name)
		}
		if base := path.Base(e.Name); strings.HasPrefix(base, ".") && strings.HasSuffix(base, ".icloud") {
			placeholders = append(placeholders, e.Name)
		}
	}
	var warnings []msg.Text
	if guessed != nil {
		warnings = append(warnings, msg.New("The zip file does not state the encoding of its file names, so Kiosc "+
			"guessed it: %s. If a name is wrong, deploy the folder instead.", someOf(guessed)))
	}
	if placeholders != nil {
		warnings = append(warnings, msg.New("Some files are only iCloud placeholders: %s. Download them in the "+
			"Finder, and deploy again.", someOf(placeholders)))
	}
	return msg.Join(" ", warnings...)
}

func someOf(names []string) string {
	if len(names) > maxNamed {
		return strings.Join(names[:maxNamed], ", ") + ", …"
	}
	return strings.Join(names, ", ")
}
