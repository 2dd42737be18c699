package people_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
	"kiosc/manager/service/people"
)

func TestAlike(t *testing.T) {
	users := []client.Account{{Name: "ANA", Active: true}, {Name: "Vera", Active: true}, {Name: "ana"},
		{Name: "bo", Active: true},
		{Name: "vera", Active: true}}
	require.Equal(t, []string{"Vera", "vera"}, people.Alike(users), "who is deactivated can't be taken for anybody")
}
