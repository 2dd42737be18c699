package consensus_test

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

// TestServiceable_OfANodeThatStartsAlone has a leader take a change that it can't have confirmed, and then all nodes
// end. Alone it must have what was confirmed, and only that.
func TestServiceable_OfANodeThatStartsAlone(t *testing.T) {
	t.Parallel()
	_, all := cluster(t)
	l := leading(t, all)
	others := slices.DeleteFunc(slices.Clone(all), func(m *member) bool { return m == l })
	for _, c := range []state.Command{node(l.name, l.name), node("confirmed", "confirmed"), node("removed", "removed"),
		&state.NodeRemoved{Node: "removed"}} {
		_, err := l.Propose(t.Context(), c)
		require.NoError(t, err)
	}
	for _, m := range others {
		m.end()
	}
	raw, err := state.Encode(node("unconfirmed", "unconfirmed"))
	require.NoError(t, err)
	last := l.Status().Last
	go l.Take(nil, raw)() // ends with the node
	require.Eventually(t, func() bool { return l.Status().Last > last }, patience, time.Millisecond, "the log has it")
	l.end()

	has := func(id string) (there bool) {
		require.NoError(t, l.view(func(tx *state.Tx) (err error) {
			_, there, err = tx.Node(id)
			return err
		}))
		return there
	}
	startAlone := func() {
		l.start(t, false)
		l.SetPatience(time.Second)
	}
	startAlone()
	require.True(t, has("confirmed"), "from the first moment")
	require.False(t, has("removed"))
	require.False(t, has("unconfirmed"))
	require.Equal(t, fault.Unavailable, fault.CodeOf(l.Serviceable()), "there may be a leader in a moment")
	require.Eventually(t, func() bool { return l.Serviceable() == nil }, patience, 10*time.Millisecond)
	require.False(t, l.CaughtUp())
	l.end()

	mark := filepath.Join(l.dir, "applied")
	whole, err := os.ReadFile(mark)
	require.NoError(t, err)
	early := binary.BigEndian.AppendUint64(nil, 1)
	early = binary.BigEndian.AppendUint32(early, crc32.Checksum(early, crc32.MakeTable(crc32.Castagnoli)))
	for name, content := range map[string][]byte{
		"the mark is damaged":                      append([]byte{1}, whole[1:]...),
		"a kiosc that keeps no mark has run since": early, // it has stored its description, as each new version does
	} {
		require.NoError(t, os.WriteFile(mark, content, 0o600))
		startAlone()
		require.Eventually(t, func() bool { return l.LeaderlessFor() > time.Second }, patience, 10*time.Millisecond)
		require.ErrorContains(t, l.Serviceable(), "may be missing committed changes", name)
		l.end()
	}
	require.NoError(t, os.WriteFile(mark, whole, 0o600))

	l.start(t, false)
	for _, m := range others {
		m.start(t, false)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, l.CatchUp(ctx))
	require.NoError(t, l.Serviceable())
	require.True(t, has("confirmed"))

}
