package bundle

import (
	"strings"

	"kiosc/cluster/msg"
)

// maxNamed is how many files a warning names.
const maxNamed = 5

// nameWarning reports the entries that an app may not find under the name that its author sees.
func nameWarning(entries []Entry) msg.Text {
	var guessed []string
	for _, e := range entries {
		if e.guessed && !isASCII(e.Name) {
			guessed = append(guessed, e.Name)
		}
	}
	if guessed == nil {
		return ""
	}
	return msg.New("The zip file does not state the encoding of its file names, so Kiosc guessed it: %s. If a name is "+
		"wrong, deploy the folder instead.", someOf(guessed))
}

func someOf(names []string) string {
	if len(names) > maxNamed {
		return strings.Join(names[:maxNamed], ", ") + ", …"
	}
	return strings.Join(names, ", ")
}
