package mirror

import (
	"archive/tar"
	"compress/bzip2"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"

	"github.com/stretchr/testify/require"
)

// micromambaArchive is the one that environments are built with, so the cache has only one.
const micromambaArchive = "micromamba-2.9.0-0.tar.bz2"

// CreateEnvironment prepares the command that installs packages of conda-forge on this machine, into root/envs/name.
// root also holds micromamba and its package cache.
func (s *Server) CreateEnvironment(root, name string, specs ...string) *exec.Cmd {
	s.t.Helper()
	binary := filepath.Join(root, "micromamba")
	if _, err := os.Stat(binary); err != nil {
		require.NoError(s.t, os.WriteFile(binary, s.micromamba(), 0o755))
	}
	cmd := exec.CommandContext(s.t.Context(), binary, append([]string{"create", "--yes", "--no-rc", "--name", name,
		"--override-channels", "--channel", s.URL + Conda + "/conda-forge"}, specs...)...)
	cmd.Env = []string{"HOME=" + root, "MAMBA_ROOT_PREFIX=" + root, "PATH=/usr/bin:/bin"}
	return cmd
}

func (s *Server) micromamba() []byte {
	s.t.Helper()
	platform := map[string]string{"amd64": "linux-64", "arm64": "linux-aarch64"}[runtime.GOARCH]
	response, err := s.Client().Get(s.URL + forgePath + platform + "/" + micromambaArchive)
	require.NoError(s.t, err)
	defer response.Body.Close()
	require.Equal(s.t, http.StatusOK, response.StatusCode, "downloading %s", micromambaArchive)
	for archive := tar.NewReader(bzip2.NewReader(response.Body)); ; {
		header, err := archive.Next()
		require.NoError(s.t, err, "searching %s", micromambaArchive)
		if header.Name == "bin/micromamba" {
			binary, err := io.ReadAll(archive)
			require.NoError(s.t, err)
			return binary
		}
	}
}
