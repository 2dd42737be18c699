//go:build e2e && soak

package e2e_test

import (
	"archive/tar"
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestSoakImageArchive_LargeImage archives, pushes and loads a layer of 512 MiB, and kills the first push.
func TestSoakImageArchive_LargeImage(t *testing.T) {
	s := startStoreSite(t, testbed.Options{Engines: []testbed.Engine{testbed.Classic}})
	layer, name := filepath.Join(t.TempDir(), "layer.tar"), s.registry.Addr+"/large:1"
	writeLargeLayer(t, layer, s.registry.Layer, 512<<20)
	s.Machines.Docker("d1", "import", "--change", `ENTRYPOINT ["/app"]`, "--change", "LABEL build=large", layer, name)
	require.NoError(t, os.Remove(layer))
	peaks := func() (bytes [2]int64) {
		for i, pid := range []int{s.Manager(1).PID(), s.Agent(1).PID()} {
			status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
			require.NoError(t, err)
			kib, err := strconv.ParseInt(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindStringSubmatch(string(status))[1],
				10, 64)
			require.NoError(t, err)
			bytes[i] = kib << 10
		}
		return bytes
	}
	id := s.app("large", "large")
	s.do("start", id)
	before, project := peaks(), s.Project()
	s.CLI("task", "run", "archive-images")
	s.WaitWhile(2*settling, func() string {
		if _, list := s.Request(http.MethodGet, "/containers/api/images/"+project, nil); len(list) > len("[]\n") {
			return ""
		}
		_, tasks := s.Request(http.MethodGet, "/kioscadmin/api/tasks/list", nil)
		return "the image is not archived: " + string(tasks)
	})

	s.CLI("project", "create", "Other", "--owner", "admin")
	push := func() *exec.Cmd {
		cmd := exec.Command(s.Binary(), "image", "push", "Other", name)
		cmd.Env = append(os.Environ(), "DOCKER_HOST=unix://"+s.Machines.Socket("d1"),
			"KIOSC_ADDR=http://"+s.Manager(1).Addr, "KIOSC_TOKEN="+s.Token)
		return cmd
	}
	killed := push()
	progress, err := killed.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, killed.Start())
	for lines := bufio.NewScanner(progress); lines.Scan() && !strings.HasPrefix(lines.Text(), "Layer "); {
		t.Log(lines.Text())
	}
	require.NoError(t, killed.Process.Kill())
	require.Error(t, killed.Wait())
	require.NotContains(t, s.CLI("image", "ls", "Other"), "large")
	out, err := push().CombinedOutput()
	require.NoError(t, err, string(out))
	t.Log(string(out))

	s.do("stop", id)
	s.Machines.Docker("d1", "system", "prune", "--all", "--force")
	s.CLI("container", "create", "Other", "--title", "App", "--repository", s.registry.Addr+"/large", "--tag", "1",
		"--container-port", "8080")
	s.CLI("container", "start", "Other/App", "--wait=3m")
	for i, after := range peaks() {
		t.Logf("the %s has grown by %d MiB", []string{"manager", "agent"}[i], (after-before[i])>>20)
		require.Less(t, after-before[i], int64(100<<20))
	}
}

// writeLargeLayer adds incompressible data to a tar file with one entry.
func writeLargeLayer(t *testing.T, path, base string, size int64) {
	in, err := os.Open(base)
	require.NoError(t, err)
	defer in.Close()
	out, err := os.Create(path)
	require.NoError(t, err)
	defer out.Close()
	r, w := tar.NewReader(in), tar.NewWriter(out)
	first, err := r.Next()
	require.NoError(t, err)
	add := func(header *tar.Header, content io.Reader) {
		require.NoError(t, w.WriteHeader(header))
		_, err := io.CopyN(w, content, header.Size)
		require.NoError(t, err)
	}
	add(first, r)
	add(&tar.Header{Name: "data", Size: size, Mode: 0o644}, rand.NewChaCha8([32]byte{}))
	require.NoError(t, w.Close())
}
