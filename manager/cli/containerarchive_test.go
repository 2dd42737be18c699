package cli_test

import (
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/versionarchive"
	"kiosc/cluster/versionarchive/archivetest"
	"kiosc/manager/client"
)

func TestContainerExport_WritesOnlyACompleteArchive(t *testing.T) {
	t.Chdir(t.TempDir())
	const version = "/containers/api/version/" + archivetest.ID
	archive := archivetest.Archive(t, func(_ *versionarchive.Content, s *spec.Spec) {
		s.SecretKeys = []string{"TOKEN"}
	})
	f := newFake(t)
	f.answer("GET "+version, client.PublishedVersion{UUID: archivetest.ID})
	f.serve("POST "+version+"/export", func(w http.ResponseWriter, _ *http.Request) {
		w.Write(archive[:len(archive)/2])
		w.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	})
	_, stderr, code := f.run("container", "export", archivetest.ID)
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "the export is incomplete")
	left, err := os.ReadDir(".")
	require.NoError(t, err)
	require.Empty(t, left)

	f.serve("POST "+version+"/export", func(w http.ResponseWriter, _ *http.Request) { w.Write(archive) })
	_, stderr = f.ok("container", "export", archivetest.ID)
	require.Contains(t, stderr, "Not included: the value of the secret variable TOKEN\n")
	written, err := os.ReadFile("atlas-v1.tar")
	require.NoError(t, err)
	require.Equal(t, archive, written)
	_, stderr, _ = f.run("container", "export", archivetest.ID)
	require.Contains(t, stderr, "atlas-v1.tar already exists")
	stdout, _ := f.ok("container", "export", archivetest.ID, "-o", "-")
	require.Equal(t, string(archive), stdout)
}
