package human_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/human"
)

func TestTruncate(t *testing.T) {
	require.Equal(t, "J", human.Truncate("Jörg", 2))
	require.Equal(t, "Jörg", human.Truncate("Jörg", 5))
	require.Equal(t, "J\uFFFDr", human.Truncate("J\xf6rg", 5))
	require.Equal(t, "a", human.Truncate("a\x00", 2))
}

func TestSanitizeAll(t *testing.T) {
	type inner struct{ Text string }
	type message struct {
		inner
		Set, Nil *inner
		List     []inner
		Map      map[string][]string
		Bytes    []byte
		At       time.Time
	}
	with := func(text string) *message {
		return &message{inner{text}, &inner{text}, nil, []inner{{text}}, map[string][]string{text: {text}, "nil": nil},
			[]byte("\xff\x00"), time.Unix(1, 0)}
	}
	got := with("ö\xff\x00")
	human.SanitizeAll(got)
	require.Equal(t, with("ö\uFFFD\uFFFD"), got)
}
