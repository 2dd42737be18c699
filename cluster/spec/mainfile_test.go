package spec_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
)

func TestNormalize_MainFilePlaceholderNeedsAValue(t *testing.T) {
	s := spec.Spec{Command: "run " + spec.MainFilePlaceholder}
	require.Contains(t, s.Normalize(), "command")
	require.Empty(t, s.Normalize(s), "a stored command keeps working")
	s.BundlePath = "/srv/app"
	require.Empty(t, s.Normalize(), "a runtime has no code yet")
	s.Bundle = "sha256:0"
	require.Contains(t, s.Normalize(), "command")
	s.MainFile = "app.py"
	require.Empty(t, s.Normalize())
}
