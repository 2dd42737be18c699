package bundle

import (
	"archive/zip"
	"encoding/binary"
	"hash/crc32"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/simplifiedchinese"
)

const (
	zipUTF8        = 0x800 // flag
	zipUnicodePath = 0x7075
	// The systems that create zip files in UTF-8 without saying so.
	zipUnix, zipMacOS = 3, 19
	// maxSample is how many bytes of names decide about the code page.
	maxSample = 8 << 10
)

type codePage struct {
	encoding.Encoding
	// foreign finds a character that names in this code page rarely have.
	foreign *regexp.Regexp
}

func pageOf(e encoding.Encoding, usual string) codePage {
	return codePage{e, regexp.MustCompile(`[^\x00-\x7f°µ` + usual + `]`)}
}

const westernLetters, fullWidth = `À-ÖØ-öø-ÿ`, `\p{Han}\x{3000}-\x{30ff}！-～`

var (
	// codePages are tried in this order. The first is the default, in which every byte has a meaning.
	codePages = []codePage{
		pageOf(charmap.CodePage850, westernLetters+`±§×´²³½®©ºª`),
		pageOf(charmap.CodePage437, westernLetters+`α-ω±`),
		pageOf(charmap.CodePage852, westernLetters+`Ā-ž`),
		pageOf(charmap.CodePage866, `\p{Cyrillic}№`),
		pageOf(charmap.Windows1252, westernLetters+`–’`),
		pageOf(japanese.ShiftJIS, fullWidth),
		pageOf(simplifiedchinese.GBK, fullWidth),
	}
	// garbled finds sequences that names rarely have.
	garbled = regexp.MustCompile(strings.Join([]string{
		`\p{Ll}[À-ÖØ-Þ]|[À-ž]{4}|[²³½®©ºª]\p{Ll}|\pL½`,
		`[A-Z\d-]Ó\PL`, // TNFα in code page 437
		`(?:^|[^a-zA-Z])[À-ž][@\[\\^{|\x60]|[А-Я]\\`, // the two bytes of a Japanese character
		`[a-zA-Z]\p{Cyrillic}|\p{Cyrillic}[a-zA-Z@\[^{|\x60]|[À-ž][α-ω]|[α-ω][À-ž]`,
		`[a-z][` + fullWidth + `]|[` + fullWidth + `][a-z]`,
	}, "|"))
	// unusualUTF8 finds the rare letters as which short Chinese names happen to be valid UTF-8.
	unusualUTF8 = regexp.MustCompile(`[\x{13f}\x{220}-\x{258}\x{25c}-\x{2af}\x{340}-\x{385}\x{460}-\x{48f}]`)
)

// decodeZipNames sets the names of the entries. Windows writes the code page of its language, without saying which, so
// that is a guess which the user must see.
func decodeZipNames(files []*zip.File, entries []Entry) {
	var sample strings.Builder
	var doubtful []int
	isLegacy, hasIgnoreFile := false, false
	for i, f := range files {
		name, stated := unicodePath(f)
		hasIgnoreFile = hasIgnoreFile || strings.HasSuffix(name, IgnoreFile)
		system := f.CreatorVersion >> 8
		stated = stated || f.Flags&zipUTF8 != 0 || system == zipUnix || system == zipMacOS
		if entries[i].Name = name; isASCII(name) || stated && utf8.ValidString(name) {
			continue
		}
		doubtful = append(doubtful, i)
		isLegacy = isLegacy || !utf8.ValidString(name) || unusualUTF8.MatchString(name)
		if sample.Len() < maxSample {
			sample.WriteString(name + "\n")
		}
	}
	if !isLegacy {
		return
	}
	plausible := slices.IndexFunc(codePages, func(page codePage) bool {
		// A wrong multibyte guess would swallow the ASCII letters by which a pattern recognizes a private file.
		if _, oneByte := page.Encoding.(*charmap.Charmap); hasIgnoreFile && !oneByte {
			return false
		}
		text, err := page.NewDecoder().String(sample.String())
		return err == nil && !page.foreign.MatchString(text) && !garbled.MatchString(text)
	})
	decoder := codePages[max(plausible, 0)].NewDecoder()
	for _, i := range doubtful {
		entries[i].Name, _ = decoder.String(entries[i].Name) // it replaces invalid bytes
		entries[i].guessed = true
	}
}

// unicodePath prefers the name in Info-ZIP's extra field.
func unicodePath(f *zip.File) (name string, found bool) {
	for extra := f.Extra; len(extra) >= 4; {
		id, size := binary.LittleEndian.Uint16(extra), int(binary.LittleEndian.Uint16(extra[2:]))
		field := extra[4:min(len(extra), 4+size)]
		if id == zipUnicodePath && len(field) > 5 && field[0] == 1 && utf8.Valid(field[5:]) &&
			binary.LittleEndian.Uint32(field[1:]) == crc32.ChecksumIEEE([]byte(f.Name)) {
			return string(field[5:]), true
		}
		extra = extra[4+len(field):]
	}
	return f.Name, false
}
