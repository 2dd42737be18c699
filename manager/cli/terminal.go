package cli

import (
	"bufio"
	"fmt"
	"io"
	"regexp"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

// controls are the characters that control a terminal or reorder its text, except tab and newline.
var controls = regexp.MustCompile(`[\x00-\x08\x0b-\x1f\x7f-\x{9f}\x{202a}-\x{202e}\x{2066}-\x{2069}]`)

// textWriter escapes controls in all that a command prints, including errors and text that goes through a pager. It
// uses the notation of JSON, so JSON output keeps its values.
type textWriter struct{ raw io.Writer }

func (w textWriter) Write(text []byte) (int, error) {
	escaped := controls.ReplaceAllFunc(text, func(control []byte) []byte {
		r, _ := utf8.DecodeRune(control)
		return fmt.Appendf(nil, `\u%04x`, r)
	})
	if _, err := w.raw.Write(escaped); err != nil {
		return 0, err
	}
	return len(text), nil
}

// copyText is io.Copy that never splits a character, whose halves a textWriter would not recognize as a control.
func copyText(to io.Writer, from io.Reader) error {
	chunks := bufio.NewScanner(from)
	chunks.Buffer(make([]byte, 32<<10), 32<<10)
	chunks.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		n := len(data)
		for i := max(0, n-utf8.UTFMax+1); i < n && !atEOF; i++ {
			if !utf8.FullRune(data[i:]) {
				n = i
			}
		}
		if n == 0 {
			return 0, nil, nil
		}
		return n, data[:n], nil
	})
	for chunks.Scan() {
		if _, err := to.Write(chunks.Bytes()); err != nil {
			return err
		}
	}
	return chunks.Err()
}

// rawOutput returns standard output for data that must stay byte-exact, such as a file or a backup.
func rawOutput(cmd *cobra.Command) io.Writer {
	if w, ok := cmd.OutOrStdout().(textWriter); ok {
		return w.raw
	}
	return cmd.OutOrStdout()
}
