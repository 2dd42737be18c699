package managertest

import (
	"bytes"
	"context"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob"
	"kiosc/cluster/oci"
	"kiosc/cluster/oci/ocitest"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// ContentStore returns the site's content store.
func (s *Site) ContentStore(context.Context) (blob.Store, error) { return s.Content, nil }

// UploadImage does all of a push except its last step.
func (s *Site) UploadImage(project string, image ocitest.Image) {
	s.T.Helper()
	contents, blobs := [][]byte{image.Config()}, []oci.Blob{oci.BlobOf(image.Config())}
	for _, layer := range image.Layers {
		contents, blobs = append(contents, []byte(layer)), append(blobs, oci.BlobOf([]byte(layer)))
	}
	_, err := s.Service.Images.StartPush(s.T.Context(), auth.Operator(), project, image.Name, blobs)
	require.NoError(s.T, err)
	for i, content := range contents {
		require.NoError(s.T,
			s.Service.Images.PushBlob(s.T.Context(), auth.Operator(), project, blobs[i].Digest,
				bytes.NewReader(content)))
	}
}

// PushImage pushes an image to a project.
func (s *Site) PushImage(project string, image ocitest.Image) {
	s.T.Helper()
	s.UploadImage(project, image)
	_, err := s.Service.Images.FinishPush(s.T.Context(), auth.Operator(), project, image.Name, image.ID())
	require.NoError(s.T, err)
}

// ReportExactImage completes a pending start with an image ID and an optional registry digest.
func (s *Site) ReportExactImage(container, id, digest string) {
	s.T.Helper()
	s.reportRunning(container, &state.ContainerReported{ImageID: id, ImageDigest: digest})
}
