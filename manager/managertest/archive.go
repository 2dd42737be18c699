package managertest

import (
	"bytes"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/versionarchive/archivetest"
	"kiosc/manager/auth"
	"kiosc/manager/service/versions"
)

// ImportVersion imports the sample archive under a name, and returns the version's ID. app is optional.
func (s *Site) ImportVersion(project, app, name string) string {
	s.T.Helper()
	v, err := s.Service.Versions.Import(s.T.Context(), auth.Operator(), project,
		versions.ImportInput{App: app, Name: name}, bytes.NewReader(archivetest.Archive(s.T)))
	require.NoError(s.T, err)
	return v.ID
}
