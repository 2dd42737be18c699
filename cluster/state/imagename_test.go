package state_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

func TestImagesAsPeopleTypeThem(t *testing.T) {
	digest := "sha256:" + strings.Repeat("0123456789abcdef", 4)
	for _, row := range []struct{ repository, tag, image, advice string }{
		{"a/b", digest, "a/b@" + digest, ""},
		{"a/b", "@" + digest, "a/b@" + digest, ""},
		{" rocker/shiny\t", " 4 ", "rocker/shiny:4", ""},
		{"registry.example.org:5000/group/app", "", "registry.example.org:5000/group/app", ""},
		{"a/b:1", "", "a/b:1", ""},

		{"a/b:1", "1", "", "Write a/b as the repository, and 1 as the tag."},
		{"a/b@" + digest, "latest", "", "Write a/b as the repository, and " + digest + " as the tag."},
		{"https://hub.docker.com/r/rocker/shiny", "latest", "", "Write rocker/shiny as the repository."},
		{"https://hub.docker.com/r/rocker/shiny/tags?page=2", "", "", "Write rocker/shiny as the repository."},
		{"hub.docker.com/r/rocker/shiny", "", "", "Write rocker/shiny as the repository."},
		{"https://hub.docker.com/_/nginx", "", "", "Write nginx as the repository."},
		{"https://quay.io/repository/jupyter/scipy-notebook", "", "",
			"Write quay.io/jupyter/scipy-notebook as the repository."},
		{"https://registry.example.org/group/app/", "1", "", "Write registry.example.org/group/app as the repository."},
		{"docker://rocker/shiny", "", "", "Write rocker/shiny as the repository."},
		{"docker pull rocker/shiny:4", "latest", "", "Write rocker/shiny as the repository, and 4 as the tag."},
		{"docker.io/library/nginx:1", "1", "", "Write nginx as the repository, and 1 as the tag."},
		{"Rocker/Shiny", "4", "", "Write rocker/shiny as the repository."},
		{"rocker/shiny", "four five", "", `"four five" is no tag`},
		{"rocker/shiny", "sha256:0123", "", `"sha256:0123" is no tag or digest`},
		{"No Image", "", "", "This is not an image name that Docker knows"},
	} {
		spec := container("c1").Spec
		spec.Repository, spec.Tag = row.repository, row.tag
		spec.Tidy()
		err := spec.Validate(state.KnownLevel)
		if row.advice == "" {
			require.NoError(t, err, row.repository)
			require.Equal(t, row.image, spec.Image())
			continue
		}
		var refused *fault.Error
		require.ErrorAs(t, err, &refused, row.repository)
		require.Len(t, refused.Fields["repository"], 1)
		require.Contains(t, refused.Fields["repository"][0].String(), row.advice, row.repository)
	}
	spec := container("c1").Spec
	spec.Tag = digest
	require.Error(t, spec.Validate(2), "older managers refuse it")
}
