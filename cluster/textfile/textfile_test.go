package textfile_test

import (
	"bufio"
	"encoding/pem"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"kiosc/cluster/textfile"
)

func TestReader_EncodingsAndLineEndings(t *testing.T) {
	for _, want := range []string{"", "ab", strings.Repeat("name=Jörg 🧬 \ufffd\n\n", 500)} {
		for _, e := range []encoding.Encoding{
			unicode.UTF8, unicode.UTF8BOM,
			unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
			unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
			utf32.UTF32(utf32.LittleEndian, utf32.UseBOM), utf32.UTF32(utf32.BigEndian, utf32.UseBOM),
		} {
			for _, ending := range []string{"\n", "\r\n", "\r"} {
				saved, err := e.NewEncoder().String(strings.ReplaceAll(want, "\n", ending))
				require.NoError(t, err)
				for _, r := range []io.Reader{strings.NewReader(saved),
					iotest.OneByteReader(strings.NewReader(saved))} {
					require.NoError(t, iotest.TestReader(textfile.NewReader(r), []byte(want)), "%v %q", e, ending)
				}
			}
		}
	}
}

func TestReader_DamagedText(t *testing.T) {
	for _, saved := range []string{"\xff\xfea\x00b", "\xff\xfe\x3d\xd8", "\xff\xfe\x3d\xd8a\x00"} {
		_, err := textfile.Decode([]byte(saved))
		require.ErrorIs(t, err, textfile.ErrDamaged)
	}
	_, err := io.ReadAll(textfile.NewReader(iotest.TimeoutReader(strings.NewReader("a"))))
	require.ErrorIs(t, err, iotest.ErrTimeout)
}

func TestReader_ReadsOnlyOneLineOfATerminal(t *testing.T) {
	for _, want := range []string{"\n", "a\n"} {
		next := strings.NewReader("next")
		line, err := bufio.NewReader(textfile.NewReader(io.MultiReader(strings.NewReader(want), next))).ReadString('\n')
		require.NoError(t, err)
		require.Equal(t, want, line)
		require.Equal(t, 4, next.Len())
	}
}

func TestSecret_KeepsRandomBytes(t *testing.T) {
	for _, key := range []string{"a", "a\r\nb", "a\x00b\x00\x91\x33", "\xff\xfe\x80\x00\x81", " p\xe4 "} {
		require.Equal(t, key, textfile.Secret([]byte(key)))
	}
	require.Equal(t, "pä", textfile.Secret([]byte("p\x00\xe4\x00\r\x00\n\x00")))
}

func TestFromLegacy_WarnsOrFails(t *testing.T) {
	text, warning, err := textfile.FromLegacy([]byte("a\nGr\xf6\xdfe \x80"))
	require.NoError(t, err)
	require.Equal(t, "a\nGröße €", string(text))
	require.Contains(t, warning, "line 2")
	for _, saved := range []string{"ä\n\xe4", "a\n\xcf\xf0\xe8\xe2\xe5\xf2", "a\nM\x81ller"} {
		_, _, err := textfile.FromLegacy([]byte(saved))
		require.ErrorContains(t, err, "line 2 is not UTF-8")
	}
}

func TestReadPEM_ConcatenatedFiles(t *testing.T) {
	const block = "\ufeff-----BEGIN X-----\r\n  YWJj\u00a0\r\n  -----END X-----"
	path := filepath.Join(t.TempDir(), "chain.pem")
	require.NoError(t, os.WriteFile(path, []byte(block+block), 0o600))
	text, err := textfile.ReadPEM(path)
	require.NoError(t, err)
	require.Equal(t, strings.Repeat(string(pem.EncodeToMemory(&pem.Block{Type: "X", Bytes: []byte("abc")})), 2),
		string(text))
}
