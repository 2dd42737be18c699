package cli_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/cli"
)

func TestUnsupportedRequest_NamesBothVersions(t *testing.T) {
	cli.Version = "2.0.0"
	t.Cleanup(func() { cli.Version = "dev" })
	from := func(version string, status int) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("X-Kiosc-Version", version)
			refuse(status, "Refused.")(w, r)
		}
	}
	for name, c := range map[string]struct {
		response, probe http.HandlerFunc
		named           bool
	}{
		"unknown route":       {http.NotFound, from("1.0.0", http.StatusOK), true},
		"unknown method":      {from("1.0.0", http.StatusMethodNotAllowed), nil, true},
		"unknown API version": {refuse(http.StatusNotAcceptable, "Refused."), from("1.0.0", http.StatusOK), true},
		"unknown object":      {from("1.0.0", http.StatusNotFound), from("1.0.0", http.StatusOK), false},
		"same version":        {http.NotFound, from("2.0.0", http.StatusOK), false},
		"another server":      {http.NotFound, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			f.serve("GET /kioscadmin/api/nodes/retrieve/a", c.response)
			f.serve("GET /project/api/users/current", c.probe)
			_, stderr, code := f.run("node", "inspect", "a")
			require.Equal(t, 1, code)
			if c.named {
				require.Contains(t, stderr, "This command is version 2.0.0 and the manager is version 1.0.0")
			} else {
				require.NotContains(t, stderr, "version")
			}
		})
	}
}
