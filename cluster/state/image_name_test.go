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

		{"a/b:1", "1", "", "Enter a/b as the image and 1 as the tag."},
		{"a/b@" + digest, "latest", "", "Enter a/b as the image and " + digest + " as the tag."},
		{"https://hub.docker.com/r/rocker/shiny", "latest", "", "Enter rocker/shiny as the image."},
		{"https://hub.docker.com/r/rocker/shiny/tags?page=2", "", "", "Enter rocker/shiny as the image."},
		{"hub.docker.com/r/rocker/shiny", "", "", "Enter rocker/shiny as the image."},
		{"https://hub.docker.com/_/nginx", "", "", "Enter nginx as the image."},
		{"https://quay.io/repository/jupyter/scipy-notebook", "", "",
			"Enter quay.io/jupyter/scipy-notebook as the image."},
		{"https://registry.example.org/group/app/", "1", "", "Enter registry.example.org/group/app as the image."},
		{"docker://rocker/shiny", "", "", "Enter rocker/shiny as the image."},
		{"docker pull rocker/shiny:4", "latest", "", "Enter rocker/shiny as the image and 4 as the tag."},
		{"docker.io/library/nginx:1", "1", "", "Enter nginx as the image and 1 as the tag."},
		{"Rocker/Shiny", "4", "", "Enter rocker/shiny as the image."},
		{"rocker/shiny", "four five", "", `"four five" is not a valid tag`},
		{"rocker/shiny", "sha256:0123", "", `"sha256:0123" is not a valid tag or digest`},
		{"No Image", "", "", "This is not a valid image name"},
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
