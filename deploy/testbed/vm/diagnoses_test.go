//go:build vm

package vm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func (s *site) testWrongPort(t *testing.T, project string) {
	for title, c := range map[string]struct{ listen, diagnosis string }{
		"Port":     {":3838", "3838"},
		"Loopback": {"127.0.0.1:8080", "127.0.0.1"},
	} {
		id := s.startApp(t, project, title, "app", "--env LISTEN="+c.listen)
		eventually(t, func() error {
			if app, err := s.app(id); err != nil || app.State != "running" {
				return fmt.Errorf("%s is %q: %v", title, app.Status, err)
			}
			if page, err := s.get(appPath(id, "")); !strings.Contains(page, c.diagnosis) {
				return fmt.Errorf("the visitor is not told of %s: %v", c.diagnosis, err)
			}
			return nil
		})
		s.act(t, "stop", id)
	}
}

// Docker misses most, but not all, of these kills on cgroup v2, so there are several.
func (s *site) testOutOfMemory(t *testing.T, project string) {
	require.Equal(t, "cgroup2fs", s.run(t, "stat --file-system --format %T /sys/fs/cgroup"))
	id := s.startApp(t, project, "Greedy", "app", "--memory-limit 32m --max-retries 0")
	for kill := range 3 {
		if kill > 0 {
			s.act(t, "start", id)
		}
		s.awaitApp(t, id)
		page, err := s.get(appPath(id, "allocate"))
		require.Error(t, err)
		require.NotContains(t, page, "protocol")
		var reason string
		eventually(t, func() error {
			app, err := s.app(id)
			if reason = text(app.Reason); app.State != "failed" {
				return fmt.Errorf("the app is %q (%s): %v", app.State, reason, err)
			}
			return nil
		})
		t.Log(reason)
		require.Contains(t, reason, "memory")
		require.Contains(t, reason, "32 MiB")
	}
	s.run(t, "kiosc app rm "+id)
}
