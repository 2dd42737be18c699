package manager_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

func TestForward_OversizedCommandDoesNotBlockLaterWrites(t *testing.T) {
	t.Parallel()
	_, followers := leader(three(t))
	huge := &state.Recorded{Event: state.Event{Description: strings.Repeat("a", 2*wire.MaxCommand)}}
	require.ErrorIs(t, followers[0].m.Propose(t.Context(), huge), state.ErrUnstorable)
	require.NoError(t, followers[0].m.Propose(t.Context(), &state.Synced{}))
}
