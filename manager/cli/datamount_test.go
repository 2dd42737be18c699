package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDataMountsOnTheCommandLine(t *testing.T) {
	s := newSite(t)
	s.as("root")
	require.Regexp(t, `^NAME +SOURCE +ACCESS +DOCKER HOSTS +PROJECTS +APPS\n`+
		`genomes +/srv/genomes +read only +docker-1 +0 +0\n$`, s.ok("data-mount", "set", "genomes", "/srv/genomes/"))
	require.Regexp(t, `scans +nfs:/scans +read and write +- +0 +0\n$`, s.ok("data-mount", "set", "scans", "nfs:/scans",
		"--writable", "--host", "host-9", "--host", "node.labels.rack == 1", "--options", "vers=4.2"))
	s.refused(1, "data-mount", "set", "etc", "/etc")
	s.refused(2, "data-mount", "give", "genomes")
	s.refused(2, "data-mount", "give", "genomes", "Mice", "--all")
	require.Regexp(t, `genomes .* 1 +0\n$`, s.ok("data-mount", "give", "genomes", "Mice"))
	s.as("contributor")
	require.Regexp(t, `^NAME +ACCESS +DESCRIPTION\ngenomes +read only`, s.ok("data-mount", "ls", "Mice"))
	s.refused(1, "data-mount", "ls")
	s.ok("container", "create", "Mice", "--title", "App", "--repository", "nginx", "--data-mounts",
		"genomes/hg38:/data")
	s.as("root")
	require.Contains(t, s.refused(1, "data-mount", "take", "genomes", "Mice"), "Mice / App")
	require.Contains(t, s.refused(1, "data-mount", "rm", "genomes"), "Mice / App")
	s.ok("data-mount", "take", "genomes", "Mice", "--force")
	require.Regexp(t, `genomes .* 0 +1\n`, s.ok("data-mount", "ls"))
	s.ok("data-mount", "rm", "genomes", "--force")
	require.NotContains(t, s.ok("data-mount", "ls"), "genomes")
}
