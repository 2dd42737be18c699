package agent

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDemo_RejectsDynamicBinary(t *testing.T) {
	require.ErrorContains(t, CheckDemoBinary("/bin/sh"), `dynamically linked; rebuild it with "make build"`)
}
