package settings

import (
	"strings"

	"golang.org/x/text/encoding/unicode"
)

// DecodeText returns the text of a file as an editor shows it: without a byte order mark, and converted from UTF-16 if
// the mark says so. All other bytes are kept, because a secret need not be text.
func DecodeText(raw []byte) string {
	text := string(raw)
	if strings.HasPrefix(text, "\xff\xfe") || strings.HasPrefix(text, "\xfe\xff") {
		decoded, err := unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().String(text)
		if err == nil && !strings.Contains(decoded, "\ufffd") {
			return decoded
		}
	}
	return strings.TrimPrefix(text, "\ufeff")
}
