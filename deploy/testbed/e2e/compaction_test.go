//go:build e2e

package e2e_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// fileSite is a cluster with a project for small files of 4 MiB.
type fileSite struct {
	*testbed.Cluster
	project string
	files   map[string]int // the seed of each file's content, by ID
	seed    int
}

func startFileSite(t *testing.T, o testbed.Options) *fileSite {
	o.Shared, o.Managers = true, 3
	s := &fileSite{Cluster: testbed.StartCluster(t, o), files: map[string]int{}}
	api, err := client.New(client.Config{URL: s.Manager(1).Addr, Token: s.Token})
	require.NoError(t, err)
	lab, err := api.CreateProject(t.Context(), client.ProjectInput{Title: client.Set("Lab"), Type: "CATEGORY"})
	require.NoError(t, err)
	project, err := api.CreateProject(t.Context(),
		client.ProjectInput{Title: client.Set("Files"), Type: "PROJECT", Parent: &lab.UUID})
	require.NoError(t, err)
	s.project = project.UUID
	return s
}

func seededContent(seed int) []byte {
	content := make([]byte, 4<<20)
	rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(content)
	return content
}

// churn uploads files, and deletes all but the first of them.
func (s *fileSite) churn(count int) {
	var ids []string
	for range count {
		s.seed++
		ids = append(ids, s.Upload(s.project, fmt.Sprint("file-", s.seed), seededContent(s.seed)))
	}
	s.files[ids[0]] = s.seed - count + 1
	for _, id := range ids[1:] {
		status, body := s.Request(http.MethodDelete, "/files/api/file/retrieve-update-destroy/"+id, nil)
		require.Equal(s, http.StatusNoContent, status, string(body))
	}
}

// waitSmall waits until a manager's data directory holds little more than the live files and the trailing log.
func (s *fileSite) waitSmall(m *testbed.Manager) {
	s.WaitWhile(2*time.Minute, func() string {
		var size int64
		err := filepath.WalkDir(m.Dir, func(_ string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := entry.Info()
			if err == nil {
				size += info.Size()
			}
			return err
		})
		if err != nil || size>>20 > int64(80+12*len(s.files)) {
			return fmt.Sprintf("%s has %d MiB (%v)", m.Name, size>>20, err)
		}
		return ""
	})
}

func (s *fileSite) verify(m *testbed.Manager) {
	m.WaitReady()
	api, err := client.New(client.Config{URL: m.Addr, Token: s.Token})
	require.NoError(s, err)
	s.Wait(time.Minute, m.Name+" has exactly the live files", func() bool {
		files, err := api.Files(s.Context(), s.project)
		return err == nil && len(files) == len(s.files)
	})
	for id, seed := range s.files {
		status, content := m.Request(http.MethodGet, "/files/api/file/serve/"+id, nil)
		require.Equal(s, http.StatusOK, status)
		require.True(s, bytes.Equal(seededContent(seed), content), "%s has other content for file %d", m.Name, seed)
	}
}

// TestCompaction_DuringARollingUpgrade has the previous release receive a compacted snapshot, and open a compacted data
// directory.
func TestCompaction_DuringARollingUpgrade(t *testing.T) {
	t.Parallel()
	previous := testbed.Earlier(t, testbed.LatestRelease)
	s := startFileSite(t, testbed.Options{Program: previous})
	lagging := s.Manager(3)
	for _, m := range s.Others(lagging) {
		m.Install("")
		m.Restart()
		m.WaitReady()
	}
	lagging.Stop()
	s.churn(16)
	for _, m := range s.Others(lagging) {
		s.waitSmall(m)
		s.Wait(time.Minute, m.Name+" compacts its log", func() bool {
			return strings.Contains(m.Output(), "compacted the Raft log")
		})
	}
	lagging.Start()
	s.verify(lagging)
	snapshots, err := filepath.Glob(filepath.Join(lagging.Dir, "raft", "snapshots", "*"))
	require.NoError(t, err)
	require.NotEmpty(t, snapshots)

	s.Manager(1).Install(previous)
	s.Manager(1).Restart()
	s.verify(s.Manager(1))
}
