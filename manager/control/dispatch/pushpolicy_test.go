package dispatch_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/oci"
	"kiosc/cluster/state"
	"kiosc/manager/managertest/memory"
)

func TestPushedImages_ForbiddenOnesFailOverButDoNotStart(t *testing.T) {
	runWithBundles(t, func(t *testing.T, s *bundleSite) {
		config := oci.BlobOf([]byte("config"))
		stored, _ := oci.NewStored(config, nil)
		s.Do(&state.ImageUploadStarted{Project: "p1", Name: "nginx:1", Blobs: stored.Blobs(), Pushed: true})
		s.Do(&state.ImageBlobStored{Project: "p1", Blob: config})
		image := state.ArchivedImage{Project: "p1", Stored: stored, Name: "nginx:1", Pushed: true}
		s.Do(&state.ImageArchived{Image: image})
		first := s.Host("d0")
		first.SupportsBundles = true
		session := first.Connect(s.m1.Manager)
		s.container("running", nil)
		memory.Pass(time.Second)
		s.requireOn(first, "running")
		session.Close()
		s.container("waiting", nil)

		s.Do(&state.ImageAllowListSet{Patterns: []string{"nginx"}})
		host := s.host("d1")
		memory.Pass(3 * memory.Grace)
		s.requireOn(host, "running")
		require.False(t, host.Has("waiting"))
		require.Contains(t, strings.Join(s.log("waiting"), "\n"), "allows no pushed images")
	})
}
