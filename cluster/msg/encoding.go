package msg

import (
	"strconv"
	"strings"
)

// A Text is either a key without arguments, or the marker, a kind and a body. The body of a list is a sequence of
// LENGTH:BYTES. One flat string is comparable, and counts as one level against the nesting limits of the store and the
// wire protocol. The encoding is part of the stored format.
const marker = "\x1e"

const (
	kindVerbatim   = 'v'
	kindNumber     = 'n'
	kindTime       = 't'
	kindCapitalize = 'c' // a Text
	kindPlain      = 'p' // a Text
	kindFormat     = 'f' // a list: the key, then the arguments
	kindJoin       = 'j' // a list: the separator, then the parts
)

// Encode returns the encoding, for transports other than CBOR.
func (t Text) Encode() []byte { return []byte(t) }

// Decode is the inverse of Encode. Any input is safe to render.
func Decode(encoded []byte) Text { return Text(encoded) }

// ReplaceKey returns the message with the key that replace returns for its own. Its arguments keep their keys.
func (t Text) ReplaceKey(replace func(key string) string) Text {
	if !strings.HasPrefix(string(t), marker) {
		return Text(replace(string(t)))
	}
	body, isFormat := strings.CutPrefix(string(t), marker+string(kindFormat))
	fields := decodeList(body)
	if !isFormat || len(fields) == 0 {
		return t
	}
	fields[0] = Text(replace(string(fields[0])))
	return encodeList(kindFormat, fields)
}

func encode(kind rune, body string) Text {
	if body == "" {
		return ""
	}
	return Text(marker + string(kind) + body)
}

func encodeList(kind rune, fields []Text) Text {
	var body []byte
	for _, field := range fields {
		body = append(strconv.AppendInt(body, int64(len(field)), 10), ':')
		body = append(body, field...)
	}
	return encode(kind, string(body))
}

// decodeList returns nil for a malformed list.
func decodeList(body string) (fields []Text) {
	for body != "" {
		length, rest, _ := strings.Cut(body, ":")
		n, err := strconv.Atoi(length)
		if err != nil || n < 0 || n > len(rest) {
			return nil
		}
		fields, body = append(fields, Text(rest[:n])), rest[n:]
	}
	return fields
}
