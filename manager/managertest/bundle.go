package managertest

import (
	"strings"

	"github.com/stretchr/testify/require"

	"kiosc/manager/auth"
)

// UploadCode stores a bundle of files, given as alternating paths and contents, and returns its ID.
func (s *Site) UploadCode(project string, files ...string) string {
	s.T.Helper()
	u, err := s.Service.Bundles.NewUpload(auth.Operator(), project)
	require.NoError(s.T, err)
	defer u.Close()
	for i := 0; i < len(files); i += 2 {
		require.NoError(s.T, u.Add("app/"+files[i], strings.NewReader(files[i+1])))
	}
	done, err := u.Finish(s.T.Context())
	require.NoError(s.T, err)
	return done.ID
}
