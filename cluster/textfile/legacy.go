package textfile

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"
)

// FromCharset converts text from a declared encoding, such as the charset of a request. Valid UTF-8 is kept, because
// HTTP libraries declare ISO-8859-1 by default. Text that cannot be converted is kept too, for the caller to reject.
func FromCharset(text []byte, charset string) []byte {
	encoding, err := htmlindex.Get(charset)
	if err != nil || utf8.Valid(text) {
		return text
	}
	converted, err := encoding.NewDecoder().Bytes(text)
	if err != nil || bytes.ContainsRune(converted, utf8.RuneError) {
		return text
	}
	return converted
}

// maxAccents is the longest run of non-ASCII characters in Western text. Other scripts have longer ones.
const maxAccents = 3

// FromLegacy converts text that is not UTF-8 from Windows-1252, which Windows editors call ANSI. That is a guess, so
// the caller must show the warning. Mixed encodings and other scripts are an error.
func FromLegacy(text []byte) (converted []byte, warning string, err error) {
	if utf8.Valid(text) {
		return text, "", nil
	}
	first, run, western := -1, 0, true
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		if run++; r < utf8.RuneSelf {
			run = 0
		} else if size == 1 && first < 0 {
			first = i
		}
		western = western && size == 1 && run <= maxAccents
		i += size
	}
	line := bytes.Count(text[:first], []byte("\n")) + 1
	if converted = FromCharset(text, "windows-1252"); !western || !utf8.Valid(converted) {
		return nil, "", fmt.Errorf("line %d is not UTF-8 and its encoding is unknown; save the file as UTF-8", line)
	}
	return converted, fmt.Sprintf("line %d is not UTF-8, so the text was read as Windows-1252; check accented "+
		"letters, or save the file as UTF-8", line), nil
}
