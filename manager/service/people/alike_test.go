package people_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service/people"
)

// Only states of earlier releases have such names.
func TestAlike(t *testing.T) {
	node := managertest.NewNode(t)
	for _, name := range []string{"ANA", "VERA", "Vera", "bo", "vera"} {
		node.User(name, false)
	}
	page, err := people.New(people.Config{Node: node.Node}).UserPage(auth.Operator(),
		func(all []*state.User) []*state.User { return all })
	require.NoError(t, err)
	require.Equal(t, []string{"VERA", "Vera", "vera"}, page.Alike)
}
