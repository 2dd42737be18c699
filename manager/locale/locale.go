// Package locale gives people Kiosc's texts in their language.
//
// It owns the languages, the choice of one, and the catalogues: a JSON file for each part of Kiosc, from the English
// text to the translation. Kiosc speaks English inside: errors, states, labels and templates are made in English, and
// are translated where a person is shown them. So REST, logs, events and the command line are English for all.
//
// What must always hold: only Kiosc's own texts come here, never what people have entered. A text without a translation
// stays English.
package locale

import (
	"cmp"
	"strings"

	"golang.org/x/text/language"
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

// Text translates a text of Kiosc's own. It may have values in it: "Kidney runs." is found as "%s runs.", and what
// stands for %s is kept as it is. It may also be several sentences that are known one by one.
func (l Language) Text(english string) string {
	if l != German || english == "" {
		return english
	}
	return german().text(english)
}
