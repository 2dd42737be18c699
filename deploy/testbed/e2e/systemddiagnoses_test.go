//go:build e2e

package e2e_test

import (
	"net/http"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// diagnosesInTheSandbox checks that an agent which cannot see an app's processes still names its wrong port,
// and explains an exit with code 137.
func (s *services) diagnosesInTheSandbox(c *testbed.Client) {
	s.Helper()
	require.Equal(s, "invisible", s.property("kiosc-agent", "ProtectProc"))
	s.Image("kiosc-test/bytes:sandbox", "kiosc/deploy/testbed/apps/bytesapp")
	id := c.Create("wrong port", map[string]any{"repository": "kiosc-test/bytes", "tag": "sandbox",
		"pull_policy": "never", "container_port": 8081, "max_retries": 0})
	c.Act("start", id)
	const want = "listens on port 8080, not 8081"
	s.wait("the API names the port", func() bool {
		var app client.Container
		c.Get("/containers/api/detail/"+id, &app)
		return app.PortProblem != nil && strings.Contains(*app.PortProblem, want)
	})
	s.wait("the error page names the port", func() bool {
		_, body, _ := c.Try(10*time.Second, http.MethodGet, "/containers/proxy/"+id+"/", nil)
		return strings.Contains(string(body), want)
	})

	// To Docker, this exit looks like an out-of-memory kill whose event was lost.
	s.run("kiosc", "container", "update", id, "--container-port", "8080", "--wait")
	_, body := c.Request(http.MethodPost, "/containers/proxy/"+id+"/die", nil)
	// The kernel may close the connection before the listener, so the manager's next one can still be accepted.
	require.Regexp(s, "It stopped while handling the request|Check its log for a crash", string(body))
	c.WaitLog(moment, id, "probably because it ran out of memory")
}
