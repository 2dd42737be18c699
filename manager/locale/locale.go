// Package locale translates messages (msg.Text) and HTML templates, and chooses a user's language.
//
// The catalogs are JSON files that map English keys to translations. Lookup is by exact key; arguments are never parsed
// or looked up. A key without a translation appears in English.
package locale

import (
	"cmp"
	"strings"

	"golang.org/x/text/language"

	"kiosc/cluster/msg"
)

// Language is one that Kiosc speaks, as HTML names it. The zero value is English.
type Language string

const (
	English Language = "en"
	German  Language = "de"
)

// Languages are all, with their names in themselves.
var Languages = []struct {
	Language
	Name string
}{{English, "English"}, {German, "Deutsch"}}

var matcher = language.NewMatcher([]language.Tag{language.English, language.German})

// maxAccept is how many bytes of Accept-Language are read. Its parser takes quadratic time.
const maxAccept = 1024

// Choose is the language that an account is set to, or where that is empty, the one that a browser asks for by its
// Accept-Language.
func Choose(setting, accept string) Language {
	if l := Language(setting); l.Known() {
		return l
	}
	if len(accept) > maxAccept {
		accept = accept[:strings.LastIndexByte(accept[:maxAccept], ',')+1]
	}
	wishes, _, _ := language.ParseAcceptLanguage(accept) // what can't be read is no wish
	if len(wishes) == 0 {
		return English
	}
	_, at, _ := matcher.Match(wishes...)
	return Languages[at].Language
}

// String is the language as HTML names it.
func (l Language) String() string { return string(cmp.Or(l, English)) }

// Known tells whether Kiosc speaks the language.
func (l Language) Known() bool { return l == English || l == German }

// Text translates a message.
func (l Language) Text(text msg.Text) string { return text.Render(l.Renderer()) }

// Renderer returns the renderer of the language.
func (l Language) Renderer() msg.Renderer {
	if l == German {
		return german()
	}
	return msg.English{}
}
