package human_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/human"
)

func TestEscapePath_IsPrintableAndReversible(t *testing.T) {
	for raw, want := range map[string]string{
		"Größe 100%/a b.txt": "Größe 100%/a b.txt",
		`back\slash`:         `back\slash`,
		`\x41`:               `\x5cx41`,
		"\\\xff":             `\\xff`,
		"caf\xe9\n":          `caf\xe9\x0a`,
		" a ":                `\x20a\x20`,
		"\u202egpj.exe":      `\xe2\x80\xaegpj.exe`,
		"\ufffd":             "\ufffd",
	} {
		require.Equal(t, want, human.EscapePath(raw))
		require.Equal(t, raw, human.UnescapePath(want))
	}
}
