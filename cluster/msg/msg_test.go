package msg_test

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
)

func TestEncoding_IsFrozen(t *testing.T) {
	text := msg.Join(" ", msg.New("%s: %s", "a", msg.Bytes(1)), "", msg.Capitalize(msg.Plain("`b`")),
		msg.Time(time.Unix(0, 0).UTC(), time.DateOnly))
	require.Equal(t, "\x1ej1: 22:\x1ef6:%s: %s3:\x1eva5:\x1en1 B7:\x1ec\x1ep`b`12:\x1et1970-01-01",
		string(text.Encode()))
	english, err := json.Marshal(text)
	require.NoError(t, err)
	require.Equal(t, `"a: 1 B B 1970-01-01"`, string(english))
}

func TestOfError_KeepsTheWrappedMessage(t *testing.T) {
	text := msg.New("no image %s", "a")
	err := fmt.Errorf("pulling: %w", msg.Error(text, io.EOF))
	require.ErrorIs(t, err, io.EOF)
	require.Equal(t, msg.Join("", msg.Verbatim("pulling: "), text), msg.OfError(err))
}

func FuzzText(f *testing.F) {
	for _, seed := range []string{"", "100%s", "\xff", "\x1e", "\x1ef9:a", "\x1ef-1:", "\x1ef8:%999999s", "\x1ec"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		require.Equal(t, "<("+value+")>", msg.New("<%s>", msg.New("(%s)", value)).String())
		require.Equal(t, value, msg.Stored(value, msg.New("outdated %d", 1)).String())
		require.LessOrEqual(t, len(msg.Decode([]byte(value)).String()), 8*len(value))
	})
}

func TestReplaceKey_LeavesArguments(t *testing.T) {
	replace := strings.NewReplacer("old", "new").Replace
	require.Equal(t, msg.Text("new"), msg.Text("old").ReplaceKey(replace))
	require.Equal(t, msg.New("new %s %s", msg.Text("old"), "old"),
		msg.New("old %s %s", msg.Text("old"), "old").ReplaceKey(replace))
	for _, text := range []msg.Text{"", msg.Verbatim("old"), msg.Join(" ", "old", "old")} {
		require.Equal(t, text, text.ReplaceKey(replace))
	}
}
