package files

import (
	"context"
	"io"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Stage uploads content for another command than FileAdded, within the limits of small files. The caller commits it
// within state.UploadLife, or else proposes state.UploadsDropped.
func (s *Service) Stage(ctx context.Context, a auth.Actor, project string,
	content io.Reader) (state.UploadedContent, error) {
	u, err := s.BeginUpload(ctx, a, project)
	if err != nil {
		return state.UploadedContent{}, err
	}
	defer u.Close()
	err = u.Take(ctx, content, "", "")
	u.used = err == nil
	return u.content, err
}
