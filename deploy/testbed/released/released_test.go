package released_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed/released"
)

func TestWithout_FindsLossesButNoAdditions(t *testing.T) {
	old := released.List{
		"GET /a": {".kept": "string", ".retyped": "always integer", ".gone": ""},
		"GET /b": {".id": "string"},
	}
	current := released.List{
		"GET /a": {".kept": "always string", ".retyped": "always string", ".new": "string"},
		"GET /c": {".id": "string"},
	}
	require.Equal(t, released.List{
		"GET /a": {".retyped": "integer", ".gone": ""},
		"GET /b": {".id": "string"},
	}, old.Without(current))
}
