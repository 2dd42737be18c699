package bundle

import (
	"bytes"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"kiosc/cluster/msg"
	"kiosc/cluster/textfile"
)

func readControlFile(e Entry) ([]byte, error) {
	if !e.Mode.IsRegular() {
		return nil, errNotRegular(e.Name)
	}
	content, err := readEntry(e, MaxControlFile+1)
	if err == nil && len(content) > MaxControlFile {
		err = msg.Error(msg.New("%s is larger than %s", e.Name, msg.Bytes(int64(MaxControlFile))))
	}
	return content, err
}

func readEntry(e Entry, limit int64) ([]byte, error) {
	r, err := e.Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(io.LimitReader(r, limit))
}

// richText matches what word processors save instead of plain text.
var richText = regexp.MustCompile(`(?i)^\s*(\{\\rtf|<!doctype|<html|<\?xml|%PDF-)`)

// decodeControlFile converts the Unicode encodings. The result may still be in a legacy code page.
func decodeControlFile(name string, raw []byte) (string, error) {
	text, err := textfile.Decode(raw)
	if err != nil {
		return "", msg.Error(msg.New("%s: %s", name, err))
	}
	// A line that a shell has appended to UTF-16 decodes without an error, as Chinese characters.
	appended := bytes.HasPrefix(raw, []byte("\xff\xfe")) &&
		(raw[len(raw)-1] == '\n' || bytes.ContainsRune(text, 0x0a0d))
	binary := bytes.ContainsFunc(text, func(r rune) bool { return r < ' ' && !unicode.IsSpace(r) })
	if appended || binary || richText.Match(text) {
		return "", msg.Error(msg.New("%s is not plain text in one encoding; save it as plain text in UTF-8", name))
	}
	return string(text), nil
}

func errEncoding(name string, line int) error {
	return msg.Error(msg.New("line %d of %s is not valid UTF-8; save the file as UTF-8, and check its accented letters",
		line, name))
}

// ConfigText converts the content of kiosc.yaml to UTF-8. If it has guessed the encoding, the caller must show the
// warning.
func ConfigText(raw []byte) (text string, warning msg.Text, err error) {
	name := ConfigFiles[0]
	if text, err = decodeControlFile(name, raw); err != nil || utf8.ValidString(text) {
		return text, "", err
	}
	for i, line := range strings.Split(text, "\n") {
		if !utf8.ValidString(line) && !strings.HasPrefix(strings.TrimSpace(line), "#") && otherCodePage(line) {
			return "", "", errEncoding(name, i+1)
		}
	}
	converted, _, err := textfile.FromLegacy([]byte(text))
	if err != nil {
		return "", "", msg.Error(msg.New("%s: %s", name, err))
	}
	return string(converted), "kiosc.yaml is not UTF-8, so it was read as Windows-1252. Save it as UTF-8.", nil
}

// otherCodePage reports whether a line may be in Mac Roman, a DOS code page or Windows-1250. Their letters are where
// Windows-1252 has symbols and rare letters.
func otherCodePage(line string) bool {
	letterAt := func(i int) bool {
		return i >= 0 && i < len(line) &&
			(line[i] >= 0xc0 || line[i] < utf8.RuneSelf && unicode.IsLetter(rune(line[i])))
	}
	for i, b := range []byte(line) {
		switch {
		case b < utf8.RuneSelf || b >= 0xc0:
		case slices.Contains([]byte{0x92, 0x96, 0x97, 0xa0, 0xb4, 0xb5, 0xb7}, b): // ’ – — no-break space ´ µ ·
		case slices.Contains([]byte{0x8a, 0x8c, 0x8e, 0x9a, 0x9c, 0x9e, 0x9f}, b), letterAt(i-1) && letterAt(i+1):
			return true
		}
	}
	return false
}
