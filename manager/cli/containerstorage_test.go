package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kballard/go-shellquote"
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

func TestVolumeOffer_IsACommandThatKeepsOtherVolumes(t *testing.T) {
	s := newSite(t)
	id := s.Running("App")
	s.Edit(id, func(s *spec.Spec) { s.Volumes = []spec.VolumeMount{{Name: "srv", Path: "/srv"}} })
	s.ReportImageVolumes(id, "/my data", "/srv")
	offer := "app update " + id + " --volumes srv:/srv --volumes 'my-" + id[:8] + ":/my data'"
	stdout, _, _ := s.run("container", "show", id)
	require.Contains(t, stdout, "kiosc "+offer)
	_, stderr, _ := s.run("container", "stop", id)
	require.Contains(t, stderr, "kiosc "+offer)

	args, err := shellquote.Split(offer)
	require.NoError(t, err)
	_, stderr, code := s.run(args...)
	require.Zero(t, code, stderr)
	c, _ := s.Read(id)
	require.Equal(t, []spec.VolumeMount{{Name: "my-" + id[:8], Path: "/my data"}, {Name: "srv", Path: "/srv"}},
		c.Spec().Volumes)
	stdout, _, _ = s.run("container", "show", id)
	require.NotContains(t, stdout, "--volumes")
}
