package people

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

// Only states of earlier releases have such names.
func TestAlike(t *testing.T) {
	users := []*state.User{{Name: "ANA"}, {Name: "VERA"}, {Name: "Vera"}, {Name: "bo"}, {Name: "vera"}}
	require.Equal(t, []string{"VERA", "Vera", "vera"}, alike(users))
}
