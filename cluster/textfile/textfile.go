package textfile

import (
	"bytes"
	"io"
	"os"
	"strings"
	"unicode"
)

// Decode is NewReader for text in memory. It also drops the end-of-file mark that Windows' copy command appends.
func Decode(raw []byte) ([]byte, error) {
	text, err := io.ReadAll(NewReader(bytes.NewReader(raw)))
	return bytes.TrimSuffix(text, []byte("\x1a")), err
}

// Read returns the decoded text of a file.
func Read(path string) ([]byte, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return Decode(raw)
}

// ReadPEM is Read for certificates and keys. It removes indentation, and the byte order marks inside concatenated
// files: encoding/pem would silently skip such a block.
func ReadPEM(path string) (pem []byte, err error) {
	text, err := Read(path)
	// A file without a final line break joins two blocks in one line.
	text = bytes.ReplaceAll(text, []byte(bom), nil)
	text = bytes.ReplaceAll(text, []byte("----------BEGIN"), []byte("-----\n-----BEGIN"))
	for line := range bytes.Lines(text) {
		if words := bytes.Fields(line); len(words) > 0 {
			pem = append(append(pem, bytes.Join(words, []byte(" "))...), '\n')
		}
	}
	return pem, err
}

// Secret returns the secret in a file, without a byte order mark and final line breaks. It keeps inner line endings
// and bytes that are not text, because a key may be random.
func Secret(raw []byte) string {
	text, err := io.ReadAll(newUnicodeReader(bytes.NewReader(raw)))
	// Random bytes can start like UTF-16 without a mark, but do not continue in Latin letters.
	unmarked := bytes.IndexByte(raw[:min(len(raw), 2)], 0) >= 0
	if err != nil || unmarked && bytes.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxLatin1 }) {
		text = raw
	}
	return strings.TrimRight(string(text), "\r\n")
}
