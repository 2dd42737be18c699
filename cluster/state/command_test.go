package state

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommandHeader_RoundTripsEveryKind(t *testing.T) {
	for n := range math.MaxUint16 + 1 {
		kind, flags, body, err := splitCommand(append(commandHeader(Kind(n), flagSkippable), "body"...))
		if err != nil || kind != Kind(n) || flags != flagSkippable || string(body) != "body" {
			t.Fatalf("kind %d decodes as %d, flags %d, body %q: %v", n, kind, flags, body, err)
		}
	}
}

func TestEncode_ReleasedCommandsKeepTheNarrowFormat(t *testing.T) {
	for _, r := range commandTable {
		raw := mustEncode(t, r.new())
		if r.level < Level7 {
			require.Equal(t, []byte{1, byte(r.kind)}, raw[:2], "%s", r.typ)
		}
		decoded, err := Decode(raw)
		require.NoError(t, err)
		require.IsType(t, r.new(), decoded)
		require.Equal(t, !r.is(harmless), Restricts(&Recorded{Command: raw}), "%s in an event", r.typ)
	}
}

func TestDecode_UnknownWideCommands(t *testing.T) {
	const emptyMap = 0xa0
	_, err := Decode([]byte{wideFormat, 0xff, 0xff, 0, emptyMap})
	require.ErrorIs(t, err, ErrNewer)
	require.ErrorContains(t, err, "kind 65535")

	c, err := Decode([]byte{wideFormat, 0xff, 0xff, flagSkippable, emptyMap})
	require.NoError(t, err)
	require.Nil(t, c)

	_, err = Decode([]byte{wideFormat, 0, 3, flagSkippable, emptyMap})
	require.ErrorIs(t, err, ErrNewer, "earlier releases stop at a released kind in the wide format")

	_, err = Decode([]byte{wideFormat, 1, 0})
	require.ErrorContains(t, err, "truncated")
}
