package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
)

func TestStorageWarning_GoesToStandardError(t *testing.T) {
	const warning = "The app has no volume, so files saved in it are discarded when it stops or restarts."
	s := newSite(t)
	for command, warns := range map[string]bool{
		"stop": true, "restart": true, "update-image": true, "rollback": true, "update --init": true,
		"update --description=new": false, "pause": false,
	} {
		id := s.WithUpdatedImage(command)
		stdout, stderr, code := s.run(strings.Fields("container " + command + " --json " + id)...)
		require.Zero(t, code, stderr)
		require.True(t, json.Valid([]byte(stdout)), command)
		require.Equal(t, warns, strings.Contains(stderr, "Warning: "+command+": "+warning), command)
	}

	id := s.Container("Notebook")
	s.Edit(id, func(s *spec.Spec) { s.Instances = spec.PerUser })
	instance := s.OwnInstance(id, "guest")
	_, stderr, code := s.run("container", "rm", instance)
	require.Zero(t, code)
	require.Contains(t, stderr, warning)
}
